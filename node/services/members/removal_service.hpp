// Removes members and rotates the authority: checks who signed each record, and gives it to gossip.
//
// Invariants:
//   I1  A request needs the signature of the current authority, or of a valid admin token.
//   I2  A removal that a member passes on is final even if its signer is no longer valid,
//       because members would otherwise disagree for ever.  An ordinary node can sign only its own.
//   I3  A quorum chooses each rotation before any member follows it, so the chain has no branches.
//   I4  Without `force`, a removal leaves enough seated voters for a quorum.
//
// Not thread safe.
#pragma once

#include "gossip/revocations.hpp"
#include "node/calls/removals.hpp"
#include "node/kit/service.hpp"
#include "node/kit/strict_records.hpp"
#include "node/kit/token_records.hpp"

#include <map>
#include <optional>
#include <tuple>
#include <vector>

namespace starling::node {

class RemovalService final : public Service {
public:
    using Asks = std::tuple<AuthorityAsk, RemoveMemberAsk, RotateAuthorityAsk>;
    using Frames = std::tuple<gossip::RevocationNews, gossip::RemovalNotice>;

    explicit RemovalService(const Cores& cores);

    void on(CallId call, const AuthorityAsk& ask, const Turn& turn);
    void on(CallId call, const RemoveMemberAsk& ask, const Turn& turn);
    void on(CallId call, const RotateAuthorityAsk& ask, const Turn& turn);
    void on(const NodeId& from, const gossip::RevocationNews& news, const Turn& turn);

    void on_call_ended(CallId call) override { waiting_.erase(call); }

    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;
    void measure(Metrics& metrics) const override;

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::any_input_before_deadline; }

private:
    struct Waiting {
        gossip::Removal removal;
        BootTime until{};
    };

    [[nodiscard]] bool is_authentic(const gossip::Removal& removal) const;
    [[nodiscard]] std::optional<Error> fault_in_signer(const gossip::Removal& removal,
                                                       const Turn& turn) const;
    [[nodiscard]] std::optional<Error> fault_in_target(const NodeId& node) const;
    [[nodiscard]] bool has_writes_of(const gossip::Removal& farewell, const Turn& turn);
    [[nodiscard]] bool is_needed(const NodeId& node) const;
    // Answers the call, unless it has to wait for a change of the voters.
    bool settle(CallId call, const Waiting& waiting, const Turn& turn);
    void remove(CallId call, const gossip::Removal& removal, const Turn& turn);

    [[nodiscard]] std::vector<gossip::MemberPin> pins() const;
    [[nodiscard]] MeshAuthority described() const;
    [[nodiscard]] std::optional<Error> fault_in(const gossip::Rotations& step) const;
    void follow(const Value& record, const Turn& turn);

    gossip::Gossip& gossip_;
    const quorum::Quorum& quorum_;
    const Verifier& verifier_;
    crdt::Store& store_;
    MeshId mesh_;
    TokenRecords tokens_;
    StrictRecords rotations_;  // by number: the step, with its pins
    std::map<CallId, Waiting> waiting_;
};

}  // namespace starling::node
