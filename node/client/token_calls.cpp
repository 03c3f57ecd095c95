#include "node/calls/tokens.hpp"
#include "node/client/questions.hpp"
#include <starling/token.hpp>

namespace starling {

std::string_view name_of(TokenState state) {
    switch (state) {
        case TokenState::active:
            return "active";
        case TokenState::expired:
            return "expired";
        case TokenState::revoked:
            return "revoked";
        case TokenState::untrusted:
            return "untrusted";
    }
    return "untrusted";
}

namespace calls {

Request<CreatedToken> create_token(const TokenSpec& spec) {
    return detail::request_of(node::TokenCreateAsk{spec});
}

Request<TokenInfo> record_token(const std::string& grant) {
    return detail::request_of(node::TokenRecordAsk{grant});
}

Request<TokenPage> list_tokens(const std::string& after) {
    return detail::request_of(node::TokenListAsk{after});
}

Request<TokenInfo> revoke_token(const std::string& id) {
    return detail::request_of(node::TokenRevokeAsk{id});
}

Stream<TokenInfo> use_token(const std::string& token) {
    return detail::as_stream(detail::request_of(node::TokenUseAsk{token}));
}

}  // namespace calls
}  // namespace starling
