#include "tests/consumer/calls/use.hpp"

namespace consumer {

void use_removal_calls(starling::Node& node) {
    namespace calls = starling::calls;
    use(node.ask(calls::authority()));
    use(node.ask(calls::remove_member(starling::sign_removal("", {"mesh.root"}).value_or(""))));
    use(node.ask(calls::rotate_authority(starling::sign_rotation({}, "old", "new").value_or(""))));
    use(node.ask(calls::leave_forever(1min)));
}

}  // namespace consumer
