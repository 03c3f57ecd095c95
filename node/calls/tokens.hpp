// Calls about access tokens (starling/token.hpp), and the scopes that tokens have.
//
// Values and pure functions, thread safe.
#pragma once

#include "node/calls/call.hpp"
#include <starling/token.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

constexpr TokenState last_of(TokenState) {
    return TokenState::untrusted;
}

STARLING_DESCRIBE(TokenSpec, agent, allow, lifetime)
STARLING_DESCRIBE(TokenInfo, id, agent, allow, issuer, parent, created_ms, expires_ms, state)
STARLING_DESCRIBE(CreatedToken, info, token)
STARLING_DESCRIBE(TokenPage, tokens, more, last)

}  // namespace starling

namespace starling::node {

// Tells an access token from other bearer tokens.
inline constexpr std::string_view access_token_prefix = "st1_";

// A set of scopes. Where something needs a set, any one of them is enough, and so is admin.
using Scopes = std::uint8_t;

namespace scope {
inline constexpr Scopes read = 1;
inline constexpr Scopes write = 2;  // with any prefix
inline constexpr Scopes work = 4;
inline constexpr Scopes events = 8;
inline constexpr Scopes metrics = 16;
inline constexpr Scopes admin = 32;
inline constexpr Scopes any = 63;
inline constexpr Scopes console = 64;  // the console's actions; it always comes with read
}  // namespace scope

// The console's tokens have one of these words, and no other. Both include the scope read.
inline constexpr std::string_view console_scope = "console";
inline constexpr std::string_view console_read_scope = "console:read";

[[nodiscard]] bool is_console_token(const std::vector<std::string>& allow);

// The error `invalid` for a name that a token cannot have.
[[nodiscard]] std::optional<Error> fault_in_token_agent(const std::string& agent);

// The scope that a word such as "write:price/" grants; 0 if it is no scope.
[[nodiscard]] Scopes scope_of(std::string_view word);
[[nodiscard]] Scopes scopes_of(const std::vector<std::string>& allow);
[[nodiscard]] std::vector<std::string> scope_names(Scopes scopes);

// scope_missing, unless the token has one of the scopes. `what` is the subject of the message.
[[nodiscard]] std::optional<Error> missing_scope(const TokenInfo& token, Scopes needed,
                                                 std::string_view what);

// The error scope_missing; `needed` names what would allow the request.
[[nodiscard]] Error scope_refusal(const TokenInfo& token, std::string_view needed,
                                  std::string_view what);

struct TokenCreateAsk {
    static constexpr Call call{338, Effect::kept, Repeat::admin, Values::small, Causes::none};
    using Answer = CreatedToken;

    TokenSpec spec;

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(spec)
};

struct TokenRecordAsk {
    static constexpr Call call{339, Effect::kept, Repeat::admin, Values::small, Causes::none};
    using Answer = TokenInfo;

    std::string grant;

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(grant)
};

struct TokenListAsk {
    static constexpr Call call{340, Effect::none};
    using Answer = TokenPage;

    std::string after;

    STARLING_FIELDS(after)
};

// A low disk does not refuse it.
struct TokenRevokeAsk {
    static constexpr Call call{341, Effect::some, Repeat::admin, Values::small, Causes::none};
    using Answer = TokenInfo;

    std::string id;

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(id)
};

// A stream. While it is open, calls can be made for the token (call.hpp, for_bearer).
struct TokenUseAsk {
    static constexpr Call call{342, Effect::none};
    using Answer = TokenInfo;

    std::string token;

    STARLING_FIELDS(token)
};

}  // namespace starling::node
