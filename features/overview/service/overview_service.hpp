// Gathers an overview of the mesh; summary.hpp adds it up.
//
//   overview ──activity_wanted──> each member, and this node ──activity_report──> summary ──> cache
//
// Invariants:
//   I1  A call is answered once: from the cache, when all have reported, or at its deadline.
//       It waits longer if it has to measure the lag of groups in the event log.
//   I2  All callers of one window share one round, and its result for `fresh_for`.
//   I3  The service sends nothing and has no timer while no round runs.
//   I4  The log is read only if the reports do not give the lags (event_lag.hpp), and less often
//       under a long backlog.
//
// Not thread safe.
#pragma once

#include "features/overview/calls.hpp"
#include "features/overview/service/overview_frames.hpp"
#include "features/overview/service/summary.hpp"
#include "node/kit/member_survey.hpp"
#include "node/kit/service.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

namespace starling::node {

class OverviewService final : public Service {
public:
    using Asks = std::tuple<OverviewAsk>;
    using Frames = std::tuple<ActivityReport>;

    static constexpr Duration patience = std::chrono::seconds{1};
    static constexpr Duration fresh_for = std::chrono::seconds{2};

    explicit OverviewService(const Cores& cores)
        : gossip_(cores.gossip),
          store_(cores.store),
          quorum_(cores.quorum),
          rules_(cores.rules),
          calls_(cores.calls),
          activity_(cores.decisions.activity()),
          last_round_(cores.setup.boot.value << 16U) {}

    void on(CallId call, const OverviewAsk& ask, const Turn& turn);
    void on(const NodeId& from, const ActivityReport& report, const Turn& turn);
    void on_call_ended(CallId call) override;
    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;

    [[nodiscard]] WakeOn wakes_on() const override { return any_input_if(!rounds_.empty()); }

private:
    struct Round {
        std::set<CallId> callers{};
        MemberSurvey members{};
        MeshSurvey survey{};
        BootTime ends{};  // of the wait for local reads
        bool awaits_members = true;
        bool awaits_groups = false;
    };

    struct Cached {
        ActivityWindow window{};
        BootTime until{};
        Overview overview{};
    };

    void begin(CallId call, const ActivityWindow& window, const Turn& turn);
    template <class Ask>
    void read_into(std::uint64_t number, Ask ask, typename Ask::Answer MeshSurvey::*field);
    void measure_groups(BootTime now);
    void add_members(MeshSurvey& survey, BootTime now) const;
    void remember_workers(const ActivityReport& report, BootTime now);
    [[nodiscard]] bool is_complete(Round& round, const Turn& turn);
    void conclude(Round& round, const Turn& turn);

    const gossip::Gossip& gossip_;
    crdt::Store& store_;
    const quorum::Quorum& quorum_;
    const StandingRules& rules_;
    ServiceCalls& calls_;
    Activity& activity_;
    std::uint64_t last_round_;  // begins higher in each boot, so that late reports match no round
    std::map<std::uint64_t, Round> rounds_;
    std::vector<Cached> cache_;
    std::optional<GroupList> groups_;
    bool is_measuring_groups_ = false;
    BootTime groups_due_{};
    // When each agent last served. Its node may die, and then reports nothing.
    std::map<std::string, BootTime> workers_seen_;
};

}  // namespace starling::node
