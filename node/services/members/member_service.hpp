// Serves local programs from the membership: status, members and their changes, leave, admit, mesh.
//
// Invariants:
//   I1  A stream tells every member as it is, then one `caught_up`, then every change in order.
//   I2  A leave is answered once: when others echoed it, or when its deadline passed.
//   I3  Whoever waits for a node that is ready is answered once: then, or at its deadline.
//
// Not thread safe.
#pragma once

#include "gossip/gossip.hpp"
#include "node/calls/members.hpp"
#include "node/kit/inputs.hpp"
#include "node/kit/turn.hpp"
#include "quorum/registers.hpp"

#include <map>
#include <optional>
#include <set>
#include <span>

namespace starling::node {

class Router;

// What the status says beyond the membership.
struct NodeFacts {
    Boot boot;
    std::string name;
    bool ready = false;
    DriverHealth health;
    std::optional<Duration> as_of;  // StateService::as_of()
    std::uint64_t history_bytes = 0;
    std::uint64_t history_limit = 0;
    bool lacks_only_vote = false;  // it has the state, but does not vote yet
};

class MemberService {
public:
    // All outlive the service.
    MemberService(gossip::Gossip& gossip, const gossip::Genesis& genesis,
                  const quorum::Registers& registers, const Router& router)
        : gossip_(gossip), genesis_(genesis), registers_(registers), router_(router) {}

    [[nodiscard]] Status status(const NodeFacts& facts, const Turn& turn) const;
    void on(CallId call, const MembersAsk& ask, const Turn& turn);
    void on(CallId call, const MemberEventsAsk& ask, const Turn& turn);
    void on(CallId call, const LeaveAsk& ask, const Turn& turn);
    void on(CallId call, const AdmitAsk& ask, const Turn& turn);
    void describe_mesh(CallId call, const MeshAsk& ask, std::uint8_t level, const Turn& turn);
    void on_call_ended(CallId call);

    // Answers everybody who waits for a node that is ready, or gives those up who waited for too
    // long.
    void wait_for_ready(CallId call, BootTime until) { waiting_[call] = until; }

    void tell_ready(const NodeFacts& facts, const Turn& turn);

    // Answers whoever drained the node once it `is_busy` no longer.
    void drain(CallId call, const Turn& turn);
    void tell_drained(bool is_busy, const Turn& turn);

    // Tells the streams of a member that nobody has met so far; of others on_changes() tells.
    void on_certified(const NodeId& node, const Turn& turn);

    // Tells the streams what changed.
    void on_changes(std::span<const gossip::MemberChange> changes, const Turn& turn);
    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    [[nodiscard]] bool is_leaving() const { return !leaving_.empty(); }

    [[nodiscard]] bool is_draining() const { return is_draining_; }

    [[nodiscard]] bool is_voter(const NodeId& node) const;

private:
    void tell(const MemberEvent& event, const Turn& turn) const;
    [[nodiscard]] Member member_of(const gossip::MemberView& view, const Turn& turn) const;

    gossip::Gossip& gossip_;
    const gossip::Genesis& genesis_;
    const quorum::Registers& registers_;
    const Router& router_;
    std::set<CallId> streams_;
    std::set<CallId> leaving_;
    std::set<CallId> draining_;
    bool is_draining_ = false;            // until the end of this boot
    std::map<CallId, BootTime> waiting_;  // for a node that is ready, and until when
};

}  // namespace starling::node
