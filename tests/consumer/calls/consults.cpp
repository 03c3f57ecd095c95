// Uses every call for consultations and conflicts, so that the linker needs them.
#include "tests/consumer/calls/use.hpp"

namespace consumer {

void use_all_consultations(starling::Node& node) {
    namespace calls = starling::calls;
    static_cast<void>(node.follow(calls::consultations({"judge", "conflict"}), [](const auto&) {}));
    use(node.ask(calls::answer_consultation("id", 1)));
    use(node.ask(calls::fail_consultation("id", "why")));
    use(node.ask(calls::retry_consultation("id", "why")));
    use(node.ask(calls::drain_consultations("session", "conflict")));
    use(node.ask(calls::escalations()));
    use(node.ask(calls::resolve_conflict("key", {.value = 1})));
    static_cast<void>(name_of(starling::ConflictRung::human));
    static_cast<void>(name_of(starling::EscalationState::open));
}

}  // namespace consumer
