#include "features/overview/service/activity_service.hpp"

#include "auction/auctions.hpp"
#include "crdt/store.hpp"
#include "node/calls/members.hpp"
#include "node/kit/reserved.hpp"
#include "node/kit/service_type.hpp"
#include "node/kit/write_hook.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/routes/router.hpp"
#include "node/services/state/state_values.hpp"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <utility>

namespace starling::node {
namespace {

// These keep a report within one frame.
constexpr std::size_t reported_agents_max = 200;
constexpr std::size_t reported_groups_max = 300;

std::vector<AgentActivity> agent_activities(const AgentTallies& tallies,
                                            const std::vector<AgentPresence>& presence) {
    std::map<std::string, AgentActivity> named;
    for (const auto& [name, tally] : tallies) named[name].tally = tally;
    const auto row_of_agent = [&](const std::string& name) -> AgentActivity& {
        const bool fits = named.size() < reported_agents_max && name.size() <= limits::name_bytes;
        return named[fits || named.contains(name) ? name : std::string(Activity::other_agents)];
    };
    std::set<std::string> sessions;
    for (const AgentPresence& each : presence) {
        if (each.is_consumer) continue;
        AgentActivity& row = row_of_agent(each.agent);
        if (each.session.empty() || sessions.insert(each.session).second) ++row.programs;
        row.slots += each.slots;
        row.busy += each.busy;
    }
    for (const AgentPresence& each : presence) {
        if (!each.is_consumer) continue;
        AgentActivity& row = row_of_agent(each.agent);
        row.programs = std::max<std::uint64_t>(row.programs, 1);
    }
    std::vector<AgentActivity> rows;
    rows.reserve(named.size());
    for (auto& [name, row] : named) {
        row.agent = name;
        rows.push_back(std::move(row));
    }
    return rows;
}

}  // namespace

ActivityService::ActivityService(const Cores& cores)
    : gossip_(cores.gossip),
      store_(cores.store),
      auctions_(cores.auctions),
      rules_(cores.rules),
      router_(cores.router),
      calls_(cores.calls),
      activity_(cores.decisions.activity()),
      began_(cores.now.boot_time) {
    activity_.start(cores.now);
    cores.hooks.changes.push_back(
        {"", [this](const crdt::Change& change, const Turn& turn) { count_change(change, turn); }});
}

void ActivityService::count_change(const crdt::Change& change, const Turn& turn) {
    if (change.key.starts_with(reserved_prefix)) return;
    const std::uint64_t writes = conflicts_.writes();
    const std::uint64_t losses = conflicts_.losses();
    conflicts_.on_change(change, gossip_.id(), rules_.policy());
    StepTally& tally = activity_.current();
    tally.writes += conflicts_.writes() - writes;
    tally.conflicted += conflicts_.losses() - losses;
    // A write from before this node had caught up is not late for any of its clients.
    if (change.cause != crdt::Cause::remote || !caught_up_) return;
    constexpr Duration resolution = std::chrono::milliseconds{1};  // of the time of a write
    const Duration age = age_of(change.time, turn.now.wall);
    if (age <= turn.now.boot_time - *caught_up_ + resolution) tally.staleness.count(age);
}

void ActivityService::count_lost_tasks() {
    const auction::Counters& totals = auctions_.counters();
    if (totals.reassigned == reassigned_ && totals.dead_lettered == dead_lettered_) return;
    StepTally& tally = activity_.current();
    tally.lost_attempts += totals.reassigned - std::exchange(reassigned_, totals.reassigned);
    tally.dead_tasks += totals.dead_lettered - std::exchange(dead_lettered_, totals.dead_lettered);
}

void ActivityService::on_tick(const Turn& turn) {
    activity_.advance(turn.now.boot_time);
    if (!caught_up_ && store_.has_caught_up()) caught_up_ = turn.now.boot_time;
    count_lost_tasks();
}

ActivityReport ActivityService::report_of(const ActivityWanted& wanted, const Turn& turn) const {
    Activity::Recent recent = activity_.recent(wanted.window, turn.now.boot_time);
    const auction::Gauges work = auctions_.gauges();
    ActivityReport report{
        .round = wanted.round,
        .uptime_ms = static_cast<std::uint64_t>(count_ms(turn.now.boot_time - began_)),
        .covered_ms = static_cast<std::uint64_t>(count_ms(recent.covered)),
        .history = std::move(recent.history),
        .agents = agent_activities(recent.agents, activity_.presence()),
        .tasks_waiting = work.tasks_waiting,
        .tasks_running = work.tasks_running};
    if (gossip_.known_count() <= linked_max) {
        std::ranges::copy_if(turn.links, std::back_inserter(report.links),
                             [this](const NodeId& peer) { return router_.is_direct(peer); });
    }
    if (activity_.group_progress) report.groups = activity_.group_progress();
    if (report.groups.size() > reported_groups_max) report.groups.resize(reported_groups_max);
    for (auto& [skill, tally] : recent.skills) report.skills.push_back({skill, std::move(tally)});
    for (auto& [skill, tally] : recent.tasks) report.tasks.push_back({skill, std::move(tally)});
    return report;
}

void ActivityService::on(const NodeId& from, const ActivityWanted& wanted, const Turn& /*turn*/) {
    const ActivityWindow& window = wanted.window;
    if (window.ring >= Activity::steps.size()) return;
    if (window.points == 0 || window.points > Activity::points_max) return;
    calls_.ask(StatusAsk{}, [this, from, wanted](const Result<Status>& status, const Turn& later) {
        ActivityReport report = report_of(wanted, later);
        report.is_disk_full = status && status->free_bytes < limits::disk_low_bytes;
        later.out.send(from, report);
    });
}

STARLING_REGISTER_SERVICE(ActivityService)

}  // namespace starling::node
