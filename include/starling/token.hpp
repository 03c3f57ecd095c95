// Access tokens for clients on other machines. A token names one agent and its scopes.
//
//   auto created = node.ask(calls::create_token({"pricing", {"read", "write:price/"}})).wait();
//
// A token carries its own signed grant, so every member accepts it at once and without a quorum.
// The mesh stores only the grant, which is public. The manual is docs/operations/security.md.
//
// Values, thread safe.
#pragma once

#include <starling/error.hpp>
#include <starling/export.hpp>
#include <starling/request.hpp>

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

class Node;

struct TokenSpec {
    std::string agent;  // 1 to 200 bytes
    // 1 to 16 of read, write, write:PREFIX, work, events, metrics and admin.
    std::vector<std::string> allow{};
    std::chrono::nanoseconds lifetime = std::chrono::hours(24 * 30);  // at most 366 days
};

enum class TokenState : std::uint8_t {
    active,
    expired,
    revoked,    // itself, or the admin token that signed it
    untrusted,  // its issuer was removed, or the key that signed it was rotated
};

struct TokenInfo {
    std::string id;  // 16 hexadecimal digits; not a secret
    std::string agent{};
    std::vector<std::string> allow{};
    std::string issuer{};  // the node that signed it; empty: the root key or an admin token did
    std::string parent{};  // the id of the admin token that signed it, if one did
    std::uint64_t created_ms = 0;  // milliseconds since 1970
    std::uint64_t expires_ms = 0;
    TokenState state{};
};

struct CreatedToken {
    TokenInfo info;
    std::string token{};  // the secret; it cannot be shown again
};

struct TokenPage {
    std::vector<TokenInfo> tokens;  // in the order of their ids
    bool more = false;              // another page follows: pass `last` as `after`
    std::string last{};
};

// Set exactly one member.
struct TokenSigner {
    std::string root_key_file{};
    std::string admin_token{};
};

struct SignedToken {
    std::string token;  // the secret
    std::string grant;  // its public part, for calls::record_token
};

[[nodiscard]] STARLING_EXPORT std::string_view name_of(TokenState state);

// Signs a token without a node, for the mesh with this id (Status::mesh). Only such a token can
// have the scope admin. Errors: invalid, token_refused, and those of a key file.
[[nodiscard]] STARLING_EXPORT Result<SignedToken> sign_token(const std::string& mesh,
                                                             const TokenSpec& spec,
                                                             const TokenSigner& signer);

namespace calls {

// The node signs the token, which works until that node is removed. Errors: invalid, scope_missing
// (for the scope admin).
[[nodiscard]] STARLING_EXPORT Request<CreatedToken> create_token(const TokenSpec& spec);

// Checks the grant of sign_token() and adds it to the list. Errors: those of use_token().
[[nodiscard]] STARLING_EXPORT Request<TokenInfo> record_token(const std::string& grant);

[[nodiscard]] STARLING_EXPORT Request<TokenPage> list_tokens(const std::string& after = {});

// Revokes a token permanently. It is idempotent and needs no quorum. Error: token_missing.
[[nodiscard]] STARLING_EXPORT Request<TokenInfo> revoke_token(const std::string& id);

// Verifies a token. The one item says what it allows, and an error follows when it stops being
// valid. Errors: token_refused, token_expired, token_revoked, not_ready.
[[nodiscard]] STARLING_EXPORT Stream<TokenInfo> use_token(const std::string& token);

}  // namespace calls

namespace detail {

// For the HTTP server. Returns a view of `node` whose calls have only the rights of the token with
// this id, for which a use_token() stream is open. `node` runs the handlers of the view. Closing
// the view ends its calls without a response.
[[nodiscard]] STARLING_EXPORT Node node_for_token(Node& node, const std::string& id);

}  // namespace detail
}  // namespace starling
