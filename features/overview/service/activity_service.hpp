// Counts this node's writes, staleness and lost tasks, and reports its activity to whoever asks.
//
// Invariants:
//   I1  Each write, conflict and rollback is counted at one node, so sums over a mesh are right.
//   I2  The service sends a frame only in response to one.
//
// Not thread safe.
#pragma once

#include "features/ladder/service/conflict_counts.hpp"
#include "features/overview/service/overview_frames.hpp"
#include "node/kit/activity.hpp"
#include "node/kit/service.hpp"

#include <cstdint>
#include <optional>
#include <tuple>

namespace starling::node {

class ActivityService final : public Service {
public:
    using Frames = std::tuple<ActivityWanted>;

    static constexpr std::size_t linked_max = 12;  // members, of a mesh whose links are reported

    explicit ActivityService(const Cores& cores);

    void on(const NodeId& from, const ActivityWanted& wanted, const Turn& turn);
    void on_tick(const Turn& turn) override;

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::any_input; }

private:
    void count_change(const crdt::Change& change, const Turn& turn);
    void count_lost_tasks();
    [[nodiscard]] ActivityReport report_of(const ActivityWanted& wanted, const Turn& turn) const;

    const gossip::Gossip& gossip_;
    const crdt::Store& store_;
    const auction::Auctions& auctions_;
    const StandingRules& rules_;
    const Router& router_;
    ServiceCalls& calls_;
    Activity& activity_;
    BootTime began_;
    std::optional<BootTime> caught_up_;
    ConflictCounts conflicts_;
    std::uint64_t reassigned_ = 0;  // the auctions' totals, as far as they are counted
    std::uint64_t dead_lettered_ = 0;
};

}  // namespace starling::node
