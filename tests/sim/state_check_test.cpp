// The simulator runs the nodes' checks of their own state, and reports what they find.
#include "sim/checks/state_check.hpp"

#include "sim/run.hpp"
#include "sim/world/world.hpp"
#include "tests/node/tamper.hpp"

#include <catch2/catch.hpp>

template <>
struct starling::Tamper<starling::crdt::Values> {
    static void miscount_rows(const crdt::Values& values) {
        ++const_cast<crdt::Values&>(values).rows_;  // NOLINT(cppcoreguidelines-pro-type-const-cast)
    }
};

namespace starling::sim::state_check_test {
namespace {

using namespace std::chrono_literals;

constexpr std::uint32_t victim = 1;

// Corrupts the victim's store once, in a way that no frame or response shows.
struct Corrupter final : Check {
    void on_traced(std::uint32_t /*host*/, const TraceRecord& /*record*/,
                   Duration /*now*/) override {}

    void on_started(std::uint32_t /*host*/, Boot /*boot*/, Duration /*now*/) override {}

    void on_fault(const Fault& /*fault*/, Phase /*phase*/, Duration /*now*/) override {}

    [[nodiscard]] std::optional<Duration> next_time() const override { return due; }

    void on_time(Duration /*now*/) override {
        due.reset();
        const node::NodeCore& core = *world->host(victim).core();
        Tamper<crdt::Values>::miscount_rows(Tamper<node::NodeCore>::parts_of(core).store.values());
    }

    std::optional<Duration> due;
    const World* world = nullptr;
};

InvariantResult result_if_corrupted_at(std::optional<Duration> at) {
    Options options;
    options.nodes = 3;
    options.duration = 20s;
    Plan plan = *default_plan(options);
    plan.faults.clear();
    Corrupter corrupter;
    corrupter.due = at;
    const std::array<Check*, 1> others{&corrupter};
    const Report report = run(plan, others, [&](World& world) { corrupter.world = &world; });
    CHECK(report.ok() == !at);
    return report.invariants.at(StateCheck::invariant);
}

TEST_CASE("healthy nodes are checked throughout a run, and pass", "[sim][checks]") {
    const InvariantResult result = result_if_corrupted_at(std::nullopt);
    CHECK(result.checks > 100);
    CHECK(result.violations == 0);
}

TEST_CASE("corrupt state is reported with its statement, node and time", "[sim][checks]") {
    const InvariantResult result = result_if_corrupted_at(5s);
    REQUIRE(result.first);
    CHECK(result.first->what == "expected: Store: it counts its rows");
    CHECK(result.first->host == victim);
    CHECK((result.first->at >= 5s && result.first->at < 7s));
}

TEST_CASE("state that is corrupted after the last turn is reported too", "[sim][checks]") {
    CHECK(result_if_corrupted_at(20s).violations == 1);
}

}  // namespace
}  // namespace starling::sim::state_check_test
