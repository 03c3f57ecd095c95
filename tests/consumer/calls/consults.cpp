// Uses every call for consultations, so that the linker needs them.
#include "tests/consumer/calls/use.hpp"

namespace consumer {

void use_all_consultations(starling::Node& node) {
    namespace calls = starling::calls;
    static_cast<void>(node.follow(calls::consultations({"judge", "conflict"}), [](const auto&) {}));
    use(node.ask(calls::answer_consultation("id", 1)));
    use(node.ask(calls::fail_consultation("id", "why")));
    use(node.ask(calls::drain_consultations("session", "conflict")));
}

}  // namespace consumer
