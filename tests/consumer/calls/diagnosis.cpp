// Uses the call behind `starling doctor`, so that the linker needs it.
#include "tests/consumer/calls/use.hpp"

namespace consumer {

void use_diagnosis(starling::Node& node) {
    use(node.ask(starling::calls::diagnose()));
    static_cast<void>(name_of(starling::Severity::warning));
}

}  // namespace consumer
