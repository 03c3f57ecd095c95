// The format of an access token: the seed of a key pair, and a chain of signed grants that ends at
// its public key.
//
//   a member ──signs──> grant                              any scopes but admin
//   the root key ──signs──> grant [──signs──> grant ..]    all but the last have the scope admin
//
// Invariants:
//   I1  A chain is public. Only the seed lets a client use it.
//   I2  A token has one spelling, and its id depends on everything that it grants.
//   I3  A signature covers the id of the mesh, so a token is valid in one mesh only.
//
// Pure functions, thread safe.
#pragma once

#include "base/crypto.hpp"
#include "node/calls/tokens.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

inline constexpr std::size_t token_chain_max = 4;

struct TokenGrant {
    NodeId signer;
    NodeId holder;  // the public key of the token
    std::string agent{};
    std::vector<std::string> allow{};
    std::uint64_t created_ms = 0;
    std::uint64_t expires_ms = 0;
    Signature signature{};

    [[nodiscard]] std::string id() const;

    [[nodiscard]] bool is_admin() const { return (scopes_of(allow) & scope::admin) != 0; }

    STARLING_FIELDS(signer, holder, agent, allow, created_ms, expires_ms, signature)
};

struct TokenChain {
    std::vector<TokenGrant> grants;  // at least one; the token's own is the last

    // When the first of its grants expires.
    [[nodiscard]] std::uint64_t expires_ms() const;

    STARLING_FIELDS(grants)
};

struct HeldToken {
    SigningKey key;
    TokenChain chain;
};

// The prefixes under starling/ that a write scope may name.
inline constexpr std::string_view policy_scope_prefix = "starling/policy";
inline constexpr std::string_view contract_scope_prefix = "starling/contract/";
inline constexpr std::string_view question_scope_prefix = "starling/question/";
inline constexpr std::string_view schedule_scope_prefix = "starling/schedule/";

// The error `invalid` for a bad name, scope or lifetime.
[[nodiscard]] std::optional<Error> fault_in_token_spec(const TokenSpec& spec);

[[nodiscard]] TokenGrant signed_grant(const MeshId& mesh, const SigningKey& signer,
                                      const NodeId& holder, const TokenSpec& spec, WallTime now);

// Whether every signature is right, and every grant after the first was signed by an admin token.
// The caller decides whether it trusts the first signer.
[[nodiscard]] bool is_signed_chain(const TokenChain& chain, const MeshId& mesh,
                                   const Verifier& verifier);

// The same for a chain that ends in an admin token.
[[nodiscard]] bool is_signed_admin_chain(const TokenChain& chain, const MeshId& mesh,
                                         const Verifier& verifier);

[[nodiscard]] std::string access_token_text(const TokenChain& chain, const SigningKey::Seed& seed);
[[nodiscard]] std::string grant_text(const TokenChain& chain);

// These check no signature. Error: token_refused, whose message never quotes the text.
[[nodiscard]] Result<HeldToken> parse_access_token(std::string_view text);
[[nodiscard]] Result<TokenChain> parse_grant(std::string_view text);

[[nodiscard]] Error token_refusal(std::string message);

}  // namespace starling::node
