// Connects the electorate to the rest of the node.
//
//   policy, members ──wishes──> registers ──electorate──> tasks with a key, linked nodes
//                                   ^──────── whether this node has copied them ──┘
//
// Invariants:
//   I1  The tasks learn of another electorate or journal in the turn that stores it.
//   I2  A node passes each electorate that is new to it on to its links, so that nodes learn it
//       even when none of the voters that they knew is left.
//   I3  A spare has been a live member for limits::spare_after, as far as this process has seen.
//       A voter that stops cannot wait for that.
//   I4  The members are searched for spares only when a spare is needed, and they have changed.
//   I5  A new voter tells all live members while it copies the tasks, so that their status does not
//       count it too early. It tells its links when it has finished; elsewhere the report expires.
//   I6  By default, only founders and the nodes of --peers raise the number of voters above three.
//       Others may leave together, and their seats would then use up the fault tolerance.
//
// Not thread safe.
#pragma once

#include "auction/task/seats.hpp"
#include "node/calls/members.hpp"
#include "node/kit/departures.hpp"
#include "node/kit/far_members.hpp"
#include "node/kit/service.hpp"
#include "node/services/voters/stopping_voter.hpp"
#include "quorum/registers.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

[[nodiscard]] auction::Seats seats_of(const quorum::Registers& registers);

class VoterService final : public Service {
public:
    explicit VoterService(const Cores& cores);

    // I1, I2.  Call it after every input.  Returns whether anything has changed.
    bool share_electorate(const Turn& turn);

    // A link to the peer is up.
    void greet(const NodeId& peer, Effects& out) const;

    // Drains the node, which stays busy while the other voters need it.
    void stop(CallId call, const StopAsk& ask, const Turn& turn);

    [[nodiscard]] bool is_busy() const override { return stopping_ && stopping_->is_needed(); }

    void on_member(const gossip::MemberChange& change, const Turn& turn) override;
    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;
    void measure(Metrics& metrics) const override;

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::any_input; }

private:
    void compare_electorates(const Turn& turn);
    void report_copy(const Turn& turn);
    void update_wishes(const Turn& turn);
    void note_departures(BootTime now);
    void find_spares(BootTime now);
    [[nodiscard]] std::optional<std::string> permanent_name(const gossip::MemberView& member) const;
    [[nodiscard]] std::optional<BootTime> next_search() const;
    [[nodiscard]] std::uint64_t copy_in() const;

    gossip::Gossip& gossip_;
    crdt::Store& store_;
    quorum::Quorum& quorum_;
    auction::Auctions& auctions_;
    StandingRules& rules_;
    ServiceCalls& calls_;
    bool grows_by_default_;  // the policy need not ask for an automatic count
    std::vector<Voter> founders_;
    std::set<std::string> peer_list_;
    quorum::Wishes wishes_;
    Departures departures_;
    std::pair<std::uint64_t, std::uint64_t> departures_of_;  // the table's root, and the epoch
    std::optional<std::pair<std::uint64_t, std::uint64_t>> leaving_of_;  // the same for wishes_
    std::size_t spare_count_ = 0;      // wishes_ has only the best
    std::size_t permanent_count_ = 0;  // I6: of the spares and the voters that stay
    bool needs_spares_ = false;
    BootTime began_;                        // to keep track of newcomers
    std::map<NodeId, BootTime> newcomers_;  // live members, and from when they may be spares
    std::optional<BootTime> search_at_;     // the spares may be others from then on
    BootTime searched_{};
    BootTime compared_;
    std::optional<BootTime> report_at_;  // while this node copies the tasks
    FarBroadcast far_report_;
    std::optional<StoppingVoter> stopping_;
};

}  // namespace starling::node
