// An agent on a real node, and what it heard outside.
#include "tests/consumer/behaviour/clerk.hpp"
#include <starling/starling.hpp>

namespace behaviour {
namespace {

using namespace std::chrono_literals;
using namespace starling;

Result<Value> add_one(const Value& payload) {
    const auto* number = payload.as<std::int64_t>();
    if (number == nullptr) return failure(ErrorCode::invalid, "no_number", "the payload is none");
    return *number + 1;
}

// The least an agent needs, with everything else left as it is.
struct Greeter : Agent {
    void on_start(Ctx& c) override {
        c.put("greeting", "hello", [&c](const auto&) { c.stop(); });
    }
};

void use_random() {
    Random random(7);
    Random same(7, 0);
    Random other{7, 1};
    const std::uint64_t first = random.next();
    check(first == same.next() && first != other.next(), "equal seeds draw equal numbers");
    const std::chrono::nanoseconds time = random.between(1s, 2s);
    check(time >= 1s && time <= 2s && random.below(1) == 0, "draws keep their bounds");
    const bool never = random.chance(0, 10);
    check(!never && random.chance(10, 10), "chances are parts of a whole");
}

void use_cassette(const Recorder& recorder) {
    const Scratch scratch;
    const Cassette cassette = recorder.cassette();
    const std::vector<CassetteCall>& calls = cassette.calls();
    check(calls.size() == 1 && calls[0].name == "model" && calls[0].payload == Value(20) &&
              calls[0].answer == Value(21) && calls[0].took >= 0s,
          "a recorder remembers calls");
    Cassette more = cassette;
    more.add({"model", 1, failure(ErrorCode::failed, "broken", "it broke"), 1s});
    const Result<void> written = more.write(scratch.file("calls"));
    const Result<Cassette> read = Cassette::read(scratch.file("calls"));
    check(written && read && read->calls().size() == 2 && !read->calls()[1].answer &&
              read->calls()[1].answer.error().name == "broken",
          "a cassette is read as it was written");
}

}  // namespace

void use_agent() {
    use_random();
    const Scratch scratch;
    auto node = must(Node::open({.data_dir = scratch.file("ann")}), "open");
    Greeter greeter;
    const Result<void> greeted = run(node, greeter);
    check(greeted && node.get("greeting").wait()->entries.size() == 1, "an agent runs");

    Recorder recorder;
    int parts = 0;
    RunOptions options;
    const External model = recorder.record("model", add_one);
    options.externals["model"] = model;
    options.on_note = [&](const std::string& name, const Value& value) {
        parts += name == "part" && !value.is_null() ? 1 : 0;
    };
    Clerk clerk;
    const auto ran = run(node, clerk, options);
    check(ran && parts == Clerk::parts, "an agent does all it can");
    use_cassette(recorder);
    const RunOptions placed{{{"model", model}}, options.on_note};
    const RunOptions named{.externals = {{"model", model}}, .on_note = {}};
    check(placed.externals.size() == named.externals.size(), "RunOptions");
}

}  // namespace behaviour
