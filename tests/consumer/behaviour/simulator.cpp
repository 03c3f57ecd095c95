// The agent of agent.cpp in a simulated mesh.
#include "tests/consumer/behaviour/clerk.hpp"
#include <starling/sim.hpp>

namespace behaviour {
namespace {

using namespace std::chrono_literals;
using namespace starling;

using sim::View;
using sim::World;

std::string_view text_of(sim::Faults faults) {
    switch (faults) {
        case sim::Faults::none:
            return "none";
        case sim::Faults::usual:
            return "usual";
        case sim::Faults::swarm:
            return "swarm";
    }
    return {};
}

void use_scenarios() {
    const sim::Scenario usual;
    check(usual.nodes == 5 && usual.seed == 1 && usual.duration == 60s &&
              text_of(usual.faults) == "usual",
          "a Scenario has its defaults");
}

void use_models() {
    const sim::AnswerTime constant = sim::Constant{1s};
    const sim::AnswerTime uniform = sim::Uniform{.low = 1s, .high = 2s};
    const sim::AnswerTime slow = sim::Lognormal{.p50 = 1800ms, .p99 = 20s};
    check(std::get<sim::Constant>(constant).time == 1s &&
              std::get<sim::Uniform>(uniform).high == 2s &&
              std::get<sim::Lognormal>(slow).p99 == 20s,
          "a model of time is one of three");
    constexpr sim::Share two = sim::percent(2);
    check(two.of_million == 20'000 && sim::Share{5}.of_million == 5, "a share is of a million");
}

// Every question a rule can ask, of a mesh in which the clerk runs on node 0.
bool is_consistent(const View& view) {
    if (!view.is_up(0)) return true;
    const Entry* entry = view.entry(0, "clerk/b");
    const std::optional<Value> value = view.value(0, "clerk/b");
    const std::int64_t sum = view.counter(0, "clerk/sum");
    const std::vector<std::string> keys = view.keys(0, "clerk/");
    const std::vector<sim::Note>& notes = view.notes();
    const std::vector<TaskInfo> tasks = view.tasks();
    const std::optional<Value> last = view.last(0, "part");
    return view.nodes() == 3 && view.time() >= 0s && (entry != nullptr) == value.has_value() &&
           sum <= 5 && keys.size() <= 6 && notes.empty() != last.has_value() && tasks.size() <= 4 &&
           view.sum("part") == 0;
}

void fill(World& world) {
    world.spawn<Clerk>(1);
    world.external("model", sim::Constant{100ms}, sim::percent(0),
                   [](const Value& payload) { return Value(*payload.as<std::int64_t>() + 1); });
}

std::string run_once() {
    World world({.nodes = 3, .duration = 30s, .faults = sim::Faults::none});
    check(world.nodes() == 3, "a world has its nodes");
    fill(world);
    world.always("what is seen fits together", is_consistent);
    const World::Condition all_done = [](const View& view) {
        return view.notes().size() == static_cast<std::size_t>(Clerk::parts);
    };
    world.eventually("the clerk gets through", 20s, all_done);
    const Result<sim::Report> report = world.run();
    if (!report) give_up(report.error(), "run");
    check(report->ok(), report->text());
    check(report->broken.empty() && !report->plan.empty() && report->handlers > 0 &&
              report->calls > 0 && report->externals == 1 && report->faults == 0 &&
              report->looks > 0 && report->notes.size() == Clerk::parts,
          "a report counts");
    return report->trace_hash;
}

struct Late : Agent {
    Late(std::string key, Ctx::Time wait) : key_(std::move(key)), wait_(wait) {}

    void on_start(Ctx& c) override {
        c.after(wait_, [this, &c] {
            c.call("clock", 1, 1s,
                   [this, &c](const auto& answer) { c.put(key_, answer.value_or(0)); });
        });
    }

    std::string key_;
    Ctx::Time wait_;
};

void run_cassette() {
    Cassette cassette;
    cassette.add({"clock", 1, Value(12), 5ms});
    World world({.nodes = 2, .duration = 10s, .faults = sim::Faults::none});
    world.spawn<Late>(2, std::string("late"), 1s);
    world.spawn_on<Late>(1, std::string("later"), 2s);
    const World::Make make = [] { return std::make_unique<Late>("last", 3s); };
    world.add(0, make);
    world.external(cassette);
    world.eventually("all wrote", 5s, [](const auto& view) {
        return view.value(0, "last") == Value(12) && view.value(0, "later") == Value(12);
    });
    const auto report = world.run();
    check(report && report->ok(), "a cassette plays in a simulated mesh");
    const auto again = world.run();
    check(!again && again.error().name == "ran_before", "a world runs once");
}

void broken(World& world) {
    world.spawn<Late>(1, std::string("late"), 1s);
    world.external("clock", sim::Uniform{1ms, 2ms}, sim::Share{}, [](const Value&) { return 1; });
    world.always("nobody is late", [](const View& view) { return !view.value(0, "late"); });
}

void use_exploration() {
    const World usual;
    check(usual.nodes() == 5, "a world has five nodes unless told otherwise");
    const sim::Setup setup = broken;
    const sim::Exploration search{.scenario = {.nodes = 2, .duration = 20s},
                                  .first_seed = 3,
                                  .seeds = 2,
                                  .trials_max = 1,
                                  .go_on = [] { return true; }};
    const Result<sim::Explored> found = sim::explore(setup, search);
    if (!found) give_up(found.error(), "explore");
    const std::optional<std::uint64_t> seed = found->seed;
    const std::uint64_t runs = found->runs;
    const bool finished = found->finished;
    check(!found->ok() && seed == 3U && runs == 1 && found->repeatable && !found->plan.empty() &&
              found->trials <= 1 && (finished || found->trials == 1),
          "an exploration finds a seed that breaks a rule");
    check(!found->text().empty() && found->report.broken.at(0).rule == "nobody is late",
          "it says which");
    const Scratch scratch;
    const Result<void> written = found->write(scratch.file("plan"));
    const Result<sim::Report> again = sim::replay(setup, found->report.plan);
    check(written && again && !again->ok() && again->trace_hash == found->report.trace_hash,
          "its plan breaks the rule again");
    const auto with_defaults = [](const sim::Setup& each) { return sim::explore(each); };
    static_cast<void>(with_defaults);  // a hundred runs: compiled and linked alone
    check(sim::seeds(3).seeds == 3 && sim::Exploration{}.seeds == 100, "seeds(n) is n seeds");
}

}  // namespace

void use_simulator() {
    use_scenarios();
    use_models();
    check(run_once() == run_once(), "equal scenarios run alike");
    run_cassette();
    use_exploration();
}

}  // namespace behaviour
