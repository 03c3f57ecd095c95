// Uses every call for limits, so that the linker needs them.
#include "tests/consumer/calls/use.hpp"

namespace consumer {

void use_all_limits(starling::Node& node) {
    namespace calls = starling::calls;
    const auto amount = starling::LimitAmount::parse("0.25").value_or(starling::LimitAmount{});
    const auto cost = starling::LimitAmount::parse_cost("0.0001851").value_or(amount);
    use(node.ask(calls::set_limit(amount.text(), starling::LimitAmount::whole(1))));
    use(node.ask(calls::limit("name")));
    use(node.ask(calls::list_limits()));
    use(node.ask(calls::remove_limit("name")));
    use(node.ask(calls::reconcile_limit("name", "node", amount)));
    use(node.ask(calls::reserve("name", amount)));
    use(node.ask(calls::try_reserve("name", amount)));
    use(node.ask(calls::settle("id", cost)));
    use(node.ask(calls::end_hold("id")));
    use(node.ask(calls::return_amount("id", amount)));
    static_cast<void>(name_of(starling::ReservationState::held));
    static_cast<void>(name_of(starling::ShareState::lost));
}

}  // namespace consumer
