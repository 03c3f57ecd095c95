#include "tests/consumer/calls/use.hpp"

namespace consumer {

void use_group_calls(starling::Node& node) {
    namespace calls = starling::calls;
    static_cast<void>(node.follow(calls::serve_group({.group = "group", .type = "type"}),
                                  [](const starling::Result<starling::GroupWork>&) {}));
    use(node.ask(calls::report({.id = "id", .end = starling::WorkEnd::failed})));
    use(node.ask(calls::drain_consumer("consumer")));
    use(node.ask(calls::groups()));
    use(node.ask(calls::reset_group("group", 0)));
    use(node.ask(calls::remove_group("group")));
    use(node.ask(calls::dead_events()));
    use(node.ask(calls::requeue_events("group")));
    use(node.ask(calls::requeue_event("group", "place")));
    use(node.ask(calls::drop_dead_event("group", "place")));
    use(node.ask(calls::finish_event("group", "type", "place")));
}

}  // namespace consumer
