#include "tests/consumer/calls/use.hpp"

namespace consumer {

void use_bid_calls(starling::Node& node, starling::Task& task) {
    namespace calls = starling::calls;
    use(node.ask(calls::bids({.skill = "sum", .require = ".gpu", .prefer = "fastest"})));
    use(node.ask(calls::answer_bid("1.1", task.bid().value_or(starling::Bid::decline("no")))));
    use(node.ask(calls::fail_bid("1.1", "no tariff")));
    use(node.ask(calls::answer_bids({{"1.1", {.cost = 2}}, {"1.2", {.cost = 3}}})));
    use(node.ask(calls::decline_task(task.award(), "no")));
    use(node.ask(calls::hand_back(task.award())));
    use(node.ask(calls::drain_workers("session")));
    use(node.ask(calls::task_result("key", 1s)));
    use(node.ask(calls::task_result("key", 1s, "parent")));
    static_cast<void>(
        node.follow(calls::watch_task("key"), [](const starling::Result<starling::TaskInfo>&) {}));
    use(task.decline("no"));
    use(task.hand_back());
}

}  // namespace consumer
