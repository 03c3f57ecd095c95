#include "tests/consumer/calls/use.hpp"

namespace consumer {

void use_mark_calls(starling::Node& node) {
    namespace calls = starling::calls;
    use(node.ask(calls::mark("route/a-b", 0.5, {.half_life = 30s, .id = "trip-1"})));
    use(node.ask(calls::marks("route/", 3)));
    use(node.write({starling::WriteStep::set("route/best", "a-b").with_ttl(30s)}));
}

}  // namespace consumer
