// The checks of a node's services notice corrupt state, and the test mesh runs them.
#include "tests/support/checks.hpp"

#include "node/services/groups/delivery/slot_queue.hpp"
#include "node/services/state/state_service.hpp"
#include "node/services/steps/step_service.hpp"
#include "tests/node/step_mesh.hpp"
#include "tests/node/tamper.hpp"

#include <catch2/catch.hpp>

namespace starling {

template <>
struct Tamper<node::SlotQueue> {
    static void unblock_subject(node::SlotQueue& queue, std::uint64_t subject) {
        auto& lane = queue.lanes_.at(subject);
        lane.head.emplace(BootTime{}, *lane.waiting.begin());
        queue.heads_.insert(*lane.head);
    }
};

template <>
struct Tamper<node::StateService> {
    static node::Transactions& transactions_of(node::StateService& service) {
        return service.transactions_;
    }
};

template <>
struct Tamper<node::Transactions> {
    static void leave_line(node::Transactions& transactions, const std::string& key, CallId call) {
        transactions.lines_.at(key).erase({0, call});
    }
};

template <>
struct Tamper<node::StepService> {
    static void forget_calls(node::StepService& service, const std::string& wait) {
        service.runs_.begin()->second.steps.at(wait).awaits.clear();
    }
};

}  // namespace starling

namespace starling::node::step_mesh::checks_test {
namespace {

template <class S>
S& service_of(Mesh& mesh, std::size_t index) {
    return Tamper<NodeCore>::parts_of(mesh.node(index)).the<S>();
}

TEST_CASE("the check of a queue finds a second event of a busy subject", "[checks]") {
    SlotQueue queue;
    for (std::uint64_t number = 1; number <= 2; ++number) {
        queue.look({.key = {{}, {1, Boot{1}, number}}, .number = number, .subject = 7}, false);
    }
    REQUIRE(queue.take(1, {}, BootTime{1h}).size() == 1);
    REQUIRE_THAT(broken_in(queue), Catch::Equals(""));
    Tamper<SlotQueue>::unblock_subject(queue, 7);
    CHECK(broken_in(queue) ==
          "SlotQueue: only the first event of a subject that is not busy can go (I4)");
}

TEST_CASE("the check of transactions finds one that runs without its place in a line", "[checks]") {
    Mesh mesh;
    mesh.apply({{"records", Map{{"bank/", Map{{"strict", true}}}}}});
    const WriteAsk both{{WriteStep::set("bank/a", 1), WriteStep::set("bank/b", 1)}, {}, true};
    const CallId first = mesh.call(3, both);
    mesh.call(3, both);
    mesh.run(1ms);
    REQUIRE_THAT(broken_in(mesh.node(3), CheckedPart::services), Catch::Equals(""));
    auto& transactions = Tamper<StateService>::transactions_of(service_of<StateService>(mesh, 3));
    Tamper<Transactions>::leave_line(transactions, "bank/b", first);
    CHECK(broken_in(mesh.node(3), CheckedPart::services) ==
          "Transactions: a transaction is first in all of its lines, or in none");
}

TEST_CASE("the check of steps finds a call that no wait will answer", "[checks]") {
    Mesh mesh;
    Worker ann = mesh.serve(3);
    const Run task = mesh.begin(ann);
    mesh.open(task, TaskWait::sleep("nap", 1h));
    mesh.call(3, WaitsAwaitAsk{task.award, {"nap"}});
    REQUIRE_THAT(broken_in(mesh.node(3), CheckedPart::services), Catch::Equals(""));
    Tamper<StepService>::forget_calls(service_of<StepService>(mesh, 3), "nap");
    CHECK_THROWS_WITH(mesh.run(5s), "expected: StepService: each call will be answered (I4)");
}

}  // namespace
}  // namespace starling::node::step_mesh::checks_test
