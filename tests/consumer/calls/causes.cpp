// Uses the calls about causes, so that the linker needs them.
#include "tests/consumer/calls/use.hpp"

namespace consumer {

void use_causes(starling::Node& node) {
    use(node.ask(starling::calls::begin_trace({.reason = "a test"})));
    use(node.ask(starling::calls::why({.thing = "key"})));
    use(node.ask(starling::calls::cause_map()));
    use(node.ask(starling::calls::verify_audit()));
    static_cast<void>(starling::Explanation().is_complete());
    static_cast<void>(name_of(starling::StepKind::write));
    static_cast<void>(name_of(starling::StepSource::copy));
}

}  // namespace consumer
