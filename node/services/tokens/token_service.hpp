// Creates, lists and revokes access tokens, and knows those that clients use at this node.
//
//   use ──verified──> in use ──revoked, expired or untrusted──> its streams end with that error
//
// Invariants:
//   I1  A node that has not caught up with the mesh accepts no token: it may lack a revocation.
//   I2  Each call of a token is checked against the records as they are at that moment.
//   I3  A token that is used gets a record, even if its issuer's record was lost.
//   I4  The secret of a token is neither stored nor kept in memory.
//   I5  A grant is removed only if a quorum's clocks find it long expired twice, an hour apart. A
//       node that sees the removal of a grant that has not expired for it records the grant again.
//
// Not thread safe.
#pragma once

#include "node/calls/tokens.hpp"
#include "node/kit/service.hpp"
#include "node/kit/token_records.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

namespace starling::node {

class TokenService final : public Service {
public:
    using Asks =
        std::tuple<TokenCreateAsk, TokenRecordAsk, TokenListAsk, TokenRevokeAsk, TokenUseAsk>;

    explicit TokenService(const Cores& cores);

    void on(CallId call, const TokenCreateAsk& ask, const Turn& turn);
    void on(CallId call, const TokenRecordAsk& ask, const Turn& turn);
    void on(CallId call, const TokenListAsk& ask, const Turn& turn);
    void on(CallId call, const TokenRevokeAsk& ask, const Turn& turn);
    void on(CallId call, const TokenUseAsk& ask, const Turn& turn);
    void on_call_ended(CallId call) override;
    void on_tick(const Turn& turn) override;

    [[nodiscard]] std::optional<BootTime> next_deadline() const override { return check_at_; }

    void measure(Metrics& metrics) const override;

    // The token for which a call is made, if it is in use and still valid.
    [[nodiscard]] Result<TokenInfo> bearer(const std::string& id, const Turn& turn) const;

    // Answers a call of a token with this error, and counts it.
    void refuse(CallId call, Error error, const Turn& turn);

    // `call` waits for the internal call `lookup`, which ends with it.
    void begin_lookup(CallId call, CallId lookup) { lookups_[call] = lookup; }

    void end_lookup(CallId call) { lookups_.erase(call); }

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::any_input; }

private:
    struct InUse {
        TokenChain chain;
        TokenInfo info;
        std::set<CallId> streams{};
    };

    [[nodiscard]] SigningKey::Seed new_seed(WallTime now);
    [[nodiscard]] std::optional<Error> fault_in(const TokenChain& chain, const Turn& turn) const;
    void index(const std::string& id, const Turn& turn);
    void load_index(const Turn& turn);
    void remove_old_grants(const Turn& turn);
    void remove_grants_old_at(std::uint64_t now_ms, const Turn& turn);
    void check_uses(const Turn& turn);

    const Setup& setup_;
    const Verifier& verifier_;
    const crdt::Store& store_;
    ServiceCalls& calls_;
    VoterClock& clock_;
    MeshId mesh_;
    TokenRecords records_;
    std::map<std::string, InUse> in_use_;    // by id
    std::map<CallId, std::string> streams_;  // the id of each stream's token
    std::map<CallId, CallId> lookups_;
    std::map<std::string, TokenChain> chains_;  // of all records, for metrics and cleaning up
    std::set<std::string> revoked_;             // tokens, and nodes
    std::map<std::string, std::string> kept_;   // TokenRecord::kept_under, by id
    std::vector<TokenChain> removed_early_;     // I5
    // I5: two readings of the voters' clocks. The earlier one is at least an hour old.
    std::uint64_t earlier_reading_ms_ = 0;
    std::uint64_t reading_ms_ = 0;
    BootTime next_reading_{};
    bool is_indexed_ = false;
    std::optional<BootTime> check_at_;
    BootTime checked_{};
    std::uint64_t now_ms_ = 0;  // at the last tick
    std::uint64_t seeds_ = 0;
    std::uint64_t refusals_ = 0;
};

}  // namespace starling::node
