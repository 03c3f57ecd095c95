// The numbering of a step's requests, and the context that names the step.
#include "node/kit/step_ids.hpp"

#include "node/calls/state.hpp"

#include <catch2/catch.hpp>

namespace starling::node {
namespace {

std::string pay_context(int round) {
    return step_context(std::to_string(round) + '.' + std::string(64, 'a') + ".1.1", 2,
                        std::string(32, 'b') + "/pay;" + std::string(250, 'x'));
}

TEST_CASE("a step context travels with its call, and a malformed one is not read") {
    const Bytes bare = request_bytes(WriteAsk{{WriteStep::add("sum", 1)}});
    const Bytes call = with_context({{}, "ann", pay_context(1)}, bare);
    CHECK(context_of_call(call).agent == "ann");
    CHECK(context_of_call(call).step == pay_context(1));
    CHECK(copy_of(without_prefixes(call)) == bare);
    for (std::size_t size = 0; size < 100; ++size) {
        CHECK(context_of_call(ByteView(call).first(size)).empty());
        CHECK(!StepContext::from(pay_context(1).substr(0, size)));
    }
}

TEST_CASE("the counts of a step are bounded, and are forgotten only after its run") {
    const StepContext first = StepContext::from(pay_context(1)).value();
    const StepContext second = StepContext::from(pay_context(2)).value();
    StepIds ids;
    const auto id_of = [&](const StepContext& step, std::string_view name = {}) {
        const auto hash = ids.derive(CallId{1}, step, 7, name);
        return hash ? derived_id(*hash) : std::string();
    };
    const std::string id = id_of(first, "resent");
    CHECK(is_derived_id(id));
    CHECK(id_of(first, "resent") == id);
    CHECK(id_of(second) == id);
    CHECK(id_of(second) != id);
    std::size_t count = 1;
    while (ids.derive(CallId{1}, first, 7, {})) ++count;
    CHECK(count == StepIds::requests_max);
    ids.trim([](const TaskId&) { return true; });
    CHECK(id_of(first).empty());
    ids.trim([](const TaskId&) { return false; });
    CHECK(id_of(first) == id);
}

}  // namespace
}  // namespace starling::node
