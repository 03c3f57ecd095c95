// The records of access tokens in the replicated state, and whether a token is still valid.
//
//   starling/token/ID      a set: the text of the grant, "revoked", and "kept AUTHORITY"
//   starling/token/NODE    a set with "revoked", once an operator has removed that node
//
// A set needs no quorum, and concurrent insertions do not conflict.
//
// Invariants:
//   I1  A token is valid without its record, which only lists and revokes it.
//   I2  No node removes the element "revoked", and clients cannot write these keys.
//   I3  A token outlives its issuer only if the issuer marked it as kept, and then left by itself.
//       An operator's removal of the issuer, or a rotation of the authority, still ends it.
//
// Not thread safe.
#pragma once

#include "node/kit/service.hpp"
#include "node/kit/token_grant.hpp"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

inline constexpr std::string_view token_key_prefix = "starling/token/";

struct TokenRecord {
    std::optional<TokenChain> chain;  // nothing: there is none, or it expired long ago
    bool is_revoked = false;
    std::string kept_under{};  // the authority in its mark; empty: it has no mark
};

class TokenRecords {
public:
    explicit TokenRecords(const Cores& cores) : store_(cores.store), gossip_(cores.gossip) {}

    [[nodiscard]] TokenRecord read(const std::string& id, const Turn& turn) const;

    // The ids of up to `max` records after this one.
    [[nodiscard]] std::vector<std::string> ids_after(const std::string& id, std::size_t max,
                                                     const Turn& turn) const;

    // Errors: those of a write.
    [[nodiscard]] Result<void> add(const TokenChain& chain, const Turn& turn);
    [[nodiscard]] Result<void> revoke(const std::string& id, const Turn& turn);
    [[nodiscard]] Result<void> remove_grant(const TokenChain& chain, const Turn& turn);
    // I3. Marks exactly the active tokens of this node, or none of them.
    [[nodiscard]] Result<void> keep_own(bool keeps, const Turn& turn);

    // These trust the signatures of the chain.
    [[nodiscard]] bool is_trusted(const TokenChain& chain) const;
    // I3, without the check for an operator's removal.
    [[nodiscard]] bool is_kept(const TokenChain& chain, const std::string& kept_under) const;
    [[nodiscard]] TokenState state_of(const TokenChain& chain, const Turn& turn) const;
    [[nodiscard]] TokenInfo info_of(const TokenChain& chain, const Turn& turn) const;

    // token_revoked, token_expired or token_refused, unless the token is active.
    [[nodiscard]] std::optional<Error> refusal_of(const TokenChain& chain, const Turn& turn) const;

private:
    [[nodiscard]] bool is_authority(const NodeId& key) const;
    [[nodiscard]] bool is_revoked(const std::string& id, const Turn& turn) const;

    crdt::Store& store_;
    const gossip::Gossip& gossip_;
};

}  // namespace starling::node
