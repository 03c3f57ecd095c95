// Uses the calls of a rolling upgrade, so that the linker needs them.
#include "tests/consumer/calls/use.hpp"

namespace consumer {

void use_upgrade(starling::Node& node) {
    use(node.ask(starling::calls::upgrade_status()));
    use(node.ask(starling::calls::finish_upgrade({.without = {"laptop"}})));
    use(node.ask(starling::calls::cancel_upgrade()));
}

}  // namespace consumer
