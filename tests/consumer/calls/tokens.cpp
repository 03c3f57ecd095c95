#include "tests/consumer/calls/use.hpp"

namespace consumer {

void use_token_calls(starling::Node& node) {
    namespace calls = starling::calls;
    const starling::TokenSpec spec{"pricing", {"read", "write:price/"}};
    use(node.ask(calls::create_token(spec)));
    use(node.ask(calls::list_tokens()));
    use(node.ask(calls::revoke_token("3f9c2a71d04be658")));
    static_cast<void>(starling::name_of(starling::TokenState::active));
    const auto made = starling::sign_token("", spec, {.root_key_file = "mesh.root"});
    if (!made) return;
    use(node.ask(calls::record_token(made->grant)));
    static_cast<void>(node.follow(calls::use_token(made->token),
                                  [](const starling::Result<starling::TokenInfo>&) {}));
    static_cast<void>(starling::detail::node_for_token(node, "3f9c2a71d04be658"));
}

}  // namespace consumer
