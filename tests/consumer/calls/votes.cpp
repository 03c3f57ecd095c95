#include "tests/consumer/calls/use.hpp"

namespace consumer {

void use_vote_calls(starling::Node& node) {
    namespace calls = starling::calls;
    using starling::Result;
    const starling::Motion motion{"refund?", {"yes", "no"}, {"risk"}, {.rule = "2/3"}};
    static_cast<void>(starling::name_of(motion.rules.weight));
    static_cast<void>(node.follow(calls::decide(motion), [](const Result<starling::Decision>&) {}));
    static_cast<void>(
        node.follow(calls::vote_requests("risk"), [](const Result<starling::VoteRequest>&) {}));
    use(node.ask(calls::cast_vote("1.1", {"yes", 0.9, "a good customer"})));
}

}  // namespace consumer
