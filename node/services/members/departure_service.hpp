// Takes this node out of its mesh for ever, without losing what it holds.
//
//   staying ──call──> vote ──no seat──> work ──> reservations ──> farewell ──notice──> gone
//      ^               │ timeout                   │ timeout    call ^ │ timeout,      ^
//      └───────────────┴───────────────────────────┘                 │ v restart       │
//                                                                unconfirmed ──notice──┘
//
// Invariants:
//   I1  Until its seat and its large values are handed over, and the tasks that only it stores have
//       ended, the node can stay as if nothing had happened.
//   I2  Its removal names its position, and a member accepts it only when it has all those writes.
//       From `reservations` on, the node accepts no changes, and hands over the values that have
//       come meanwhile.
//   I3  The call succeeds only when another member has stored the removal.
//   I4  A farewell is final, because a member may have stored it although no notice arrives. It is
//       durable before it is sent.
//
// Not thread safe.
#pragma once

#include "node/calls/removals.hpp"
#include "node/kit/service.hpp"
#include "node/kit/token_records.hpp"
#include "node/services/members/value_handover.hpp"

#include <cstdint>
#include <optional>
#include <set>
#include <tuple>

namespace starling::node {

class DepartureService final : public Service {
public:
    using Asks = std::tuple<LeaveForeverAsk>;

    explicit DepartureService(const Cores& cores);

    void on(CallId call, const LeaveForeverAsk& ask, const Turn& turn);

    void on_call_ended(CallId call) override { callers_.erase(call); }

    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;

    // I2.  The node also keeps running meanwhile, so that its owner can get the response.
    [[nodiscard]] bool is_closed() const { return stage_ >= Stage::reservations; }

    // This can last as long as a partition, so operators must be able to inspect and stop the node.
    [[nodiscard]] bool is_unconfirmed() const { return stage_ == Stage::unconfirmed; }

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::any_input_before_deadline; }

private:
    enum class Stage : std::uint8_t {
        staying,
        vote,
        work,
        reservations,
        farewell,
        unconfirmed,
        gone
    };

    [[nodiscard]] std::optional<Error> obstacle() const;
    void announce(const Turn& turn);
    void hand_over_vote(const Turn& turn);
    [[nodiscard]] bool are_values_held();
    void give_up_for_values(const Turn& turn);
    void end_work(const Turn& turn);
    void hand_over_reservations(const Turn& turn);
    void begin_farewell(const Turn& turn);
    void say_farewell(const Turn& turn);
    void conclude(const Turn& turn);
    void give_up(const Error& error, const Turn& turn);
    void fail_callers(const Error& error, const Turn& turn);

    const SigningKey& key_;
    gossip::Gossip& gossip_;
    crdt::Store& store_;
    const quorum::Quorum& quorum_;
    auction::Auctions& auctions_;
    ServiceCalls& calls_;
    const WriteHooks& hooks_;
    TokenRecords tokens_;
    ValueHandover values_;
    bool has_handed_values_ = false;  // at the last look
    bool keeps_tokens_ = false;
    bool resumes_ = false;  // the node has started with a stored farewell, and has not ticked yet
    Stage stage_ = Stage::staying;
    std::set<CallId> callers_;
    Bytes attributes_;  // of the claim before
    gossip::Removal farewell_;
    CallId draining_{};
    BootTime until_{};   // the end of this stage
    BootTime repeat_{};  // of the farewell, or of the look at the values and reservations
};

}  // namespace starling::node
