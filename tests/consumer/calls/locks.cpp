// Uses every call for acts and claims, so that the linker needs them.
#include "tests/consumer/calls/use.hpp"

namespace consumer {

void use_all_locks(starling::Node& node) {
    namespace calls = starling::calls;
    const starling::Claim wish{.patterns = starling::claim_paths({"src/"}, "/project")};
    static_cast<void>(node.follow(calls::act("key"), [](const auto& act) { (void)won(act); }));
    use(node.ask(calls::end_act("key", "id")));
    static_cast<void>(node.follow(calls::claim(wish), [](const auto& claim) { (void)won(claim); }));
    use(node.ask(calls::add_claim(wish)));
    use(node.ask(calls::end_claim("id")));
    use(node.ask(calls::claims()));
}

}  // namespace consumer
