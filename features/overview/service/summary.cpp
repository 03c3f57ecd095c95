#include "features/overview/service/summary.hpp"

#include "base/characters.hpp"
#include "base/mutant.hpp"
#include "features/overview/service/attention.hpp"

#include <algorithm>
#include <functional>
#include <tuple>
#include <utility>

namespace starling::node {
namespace {

using Figure = std::optional<std::uint64_t>;

constexpr std::uint64_t decision_target_us = 200'000;
constexpr std::uint64_t staleness_target_us = 50'000;
constexpr std::uint64_t conflict_target_per_million = 10'000;

// I2
constexpr std::size_t summary_nodes_max = 200;
constexpr std::size_t summary_agents_max = 100;
constexpr std::size_t summary_skills_max = 100;
constexpr std::size_t summary_missing_max = 20;
constexpr std::size_t summary_links_max = 12;
constexpr std::size_t nodes_of_agent_max = 8;
constexpr std::size_t node_label_bytes = 64;

std::string label_of_node(const OverviewNode& node) {
    const bool fits = !node.name.empty() && node.name.size() <= node_label_bytes;
    return fits ? node.name : node.id.substr(0, 8);
}

std::uint64_t figure_in_us(Duration duration) {
    return static_cast<std::uint64_t>(duration / std::chrono::microseconds{1});
}

// A write may lose in a later step than that in which it was made.
Figure conflicts_per_million(const StepTally& tally) {
    const std::uint64_t writes = std::max(tally.writes, tally.conflicted);
    return writes == 0 ? Figure() : Figure(tally.conflicted * 1'000'000 / writes);
}

std::uint64_t rollbacks_in(const StepTally& tally) {
    return tally.lost_attempts + tally.repeated_events + tally.unfinished_acts;
}

OverviewGauge judged_gauge(GaugeUnit unit, const Figure& value, std::uint64_t target,
                           std::uint64_t samples) {
    if (!value) return {unit, std::nullopt, target, GaugeState::no_data, samples};
    return {unit, value, target, *value > target ? GaugeState::over : GaugeState::ok, samples};
}

// The node of the losing writer counts a conflict, and may be dead or have restarted. Every node
// knows the conflicts that are still open, so those of the window are a lower bound.
void add_uncounted_conflicts(std::vector<StepTally>& history, std::uint64_t from_ms,
                             const MeshSurvey& survey) {
    const auto step_ms = static_cast<std::uint64_t>(count_ms(survey.step()));
    std::uint64_t counted = 0;
    for (const StepTally& step : history) counted += step.conflicted;
    std::vector<std::uint64_t> open(history.size());
    std::uint64_t open_total = 0;
    for (const Contest& conflict : survey.conflicts.contests) {
        std::uint64_t at_ms = 0;
        for (const Rival& value : conflict.values) at_ms = std::max(at_ms, value.written_ms);
        if (at_ms < from_ms) continue;
        ++open[std::min<std::size_t>((at_ms - from_ms) / step_ms, open.size() - 1)];
        ++open_total;
    }
    for (std::size_t i = 0; i < history.size(); ++i) {
        for (; counted < open_total && history[i].conflicted < open[i]; ++counted) {
            ++history[i].conflicted;
        }
    }
}

void add_event_lag(Overview& overview, const std::vector<GroupInfo>& groups, const Policy& policy) {
    if (groups.empty()) return;
    const GroupInfo& worst = *std::ranges::max_element(groups, {}, [&](const GroupInfo& group) {
        return std::tuple(group.alarm, group.oldest.value_or(Duration{0}),
                          policy.max_lag_of(group.type) != nullptr);
    });
    OverviewGauge& gauge = overview.gauges.event_lag;
    gauge.value = figure_in_us(worst.oldest.value_or(Duration{0}));
    if (const Duration* most = policy.max_lag_of(worst.type)) gauge.target = figure_in_us(*most);
    gauge.state = worst.alarm ? GaugeState::over : GaugeState::ok;
    gauge.samples = groups.size();
    gauge.history.back() = std::max(gauge.history.back(), gauge.value);
    if (worst.lag > 0) overview.lagging_group = worst.group;
}

// Returns the sum of the whole window.
StepTally add_gauges(Overview& overview, const MeshSurvey& survey) {
    std::vector<StepTally> history(survey.window.points);
    std::uint64_t covered_ms = 0;
    for (const auto& [id, received] : survey.reports) {
        if (STARLING_MUTANT(394, false, id != survey.reports.begin()->first)) continue;
        for (std::size_t i = 0; i < history.size(); ++i) history[i].add(received.report.history[i]);
        covered_ms = std::max(covered_ms, received.report.uptime_ms);
    }
    add_uncounted_conflicts(history, overview.from_ms, survey);
    StepTally total;
    for (const StepTally& step : history) total.add(step);
    OverviewGauges& gauges = overview.gauges;
    gauges.decision_latency = judged_gauge(GaugeUnit::microseconds, total.decisions.p95_us(),
                                           decision_target_us, total.decisions.samples());
    gauges.staleness = judged_gauge(GaugeUnit::microseconds, total.staleness.p95_us(),
                                    staleness_target_us, total.staleness.samples());
    gauges.conflict_rate = judged_gauge(GaugeUnit::per_million, conflicts_per_million(total),
                                        conflict_target_per_million, total.writes);
    gauges.rollbacks.unit = GaugeUnit::count;
    gauges.rollbacks.state = survey.reports.empty() ? GaugeState::no_data : GaugeState::ok;
    gauges.rollbacks.samples = rollbacks_in(total);
    if (!survey.reports.empty()) gauges.rollbacks.value = rollbacks_in(total);
    const auto step_ms = static_cast<std::uint64_t>(count_ms(survey.step()));
    std::uint64_t ended_ago_ms = step_ms * history.size();
    for (const StepTally& step : history) {
        ended_ago_ms -= step_ms;  // at most
        const bool was_running = ended_ago_ms <= covered_ms || rollbacks_in(step) > 0;
        gauges.decision_latency.history.push_back(step.decisions.p95_us());
        gauges.staleness.history.push_back(step.staleness.p95_us());
        gauges.conflict_rate.history.push_back(conflicts_per_million(step));
        gauges.rollbacks.history.push_back(was_running ? Figure(rollbacks_in(step)) : Figure());
        gauges.event_lag.history.push_back(step.lag_us);
    }
    overview.rollbacks = {total.lost_attempts, total.repeated_events, total.unfinished_acts};
    return total;
}

void add_report_to_node(OverviewNode& node, const ReceivedReport& received) {
    node.reported = true;
    node.agents = static_cast<std::uint64_t>(std::ranges::count_if(
        received.report.agents, [](const AgentActivity& agent) { return agent.programs > 0; }));
    if (!node.self) node.round_trip = received.round_trip;
    for (const NodeId& peer : received.report.links) {
        if (node.links.size() < summary_links_max) node.links.push_back(peer.hex());
    }
}

void add_nodes(Overview& overview, const MeshSurvey& survey) {
    for (const auto& [id, member] : survey.members) {
        OverviewNode node = member;
        node.name = label_of_node(member);
        if (const auto found = survey.reports.find(id); found != survey.reports.end()) {
            add_report_to_node(node, found->second);
        }
        if (survey.members.size() > summary_links_max) node.links.clear();
        if (node.state == MemberState::alive) ++overview.counts.nodes_alive;
        overview.nodes.push_back(std::move(node));
    }
    overview.counts.nodes = overview.nodes.size();
    std::ranges::sort(overview.nodes, {}, [](const OverviewNode& node) {
        const bool is_well = node.state != MemberState::dead && node.state != MemberState::suspect;
        return std::tuple<bool, const std::string&, const std::string&>(is_well, node.name,
                                                                        node.id);
    });
    for (const OverviewNode& node : overview.nodes) {
        const bool is_expected =
            node.state != MemberState::left && node.state != MemberState::absent;
        if (node.reported || STARLING_MUTANT(395, !is_expected, true)) continue;
        overview.partial = true;
        if (overview.missing.size() < summary_missing_max) overview.missing.push_back(node.name);
    }
}

struct AgentSum {
    OverviewAgent shown{};
    AgentTally tally{};

    void add(const AgentActivity& here, const std::string& node, std::uint64_t covered_ms) {
        constexpr std::uint64_t shortest_ms = 10'000;  // a rate over less would be erratic
        tally.add(here.tally);
        shown.actions_per_hour +=
            here.tally.actions * 3'600'000 / std::max(covered_ms, shortest_ms);
        shown.programs += here.programs;
        if (here.programs > 0) shown.nodes.push_back(node);
        if (here.slots == 0) return;
        shown.slots = shown.slots.value_or(0) + here.slots;
        shown.busy = shown.busy.value_or(0) + here.busy;
    }

    [[nodiscard]] OverviewAgent result(const std::string& name) const {
        OverviewAgent agent = shown;
        agent.agent = shortened(name, limits::name_bytes);
        agent.decisions = tally.decisions.samples();
        agent.failed = tally.failed;
        const Figure p95 = tally.decisions.p95_us();
        if (p95) agent.decision_p95 = std::chrono::microseconds(static_cast<std::int64_t>(*p95));
        agent.health = agent.programs > 0 ? AgentHealth::healthy : AgentHealth::detached;
        if (p95.value_or(0) > decision_target_us) agent.health = AgentHealth::slow;
        if (agent.programs == 0 && tally.has_served) agent.health = AgentHealth::gone;
        std::ranges::sort(agent.nodes);
        if (agent.nodes.size() > nodes_of_agent_max) agent.nodes.resize(nodes_of_agent_max);
        return agent;
    }
};

void add_agents_and_tasks(Overview& overview, const MeshSurvey& survey) {
    std::map<std::string, AgentSum> sums;
    for (const std::string& name : survey.former_workers) sums[name].tally.has_served = true;
    for (const auto& [id, received] : survey.reports) {
        const ActivityReport& report = received.report;
        const auto member = survey.members.find(id);
        if (member == survey.members.end()) continue;  // it was removed during the round
        for (const AgentActivity& agent : report.agents) {
            sums[agent.agent].add(agent, label_of_node(member->second), report.covered_ms);
            overview.counts.programs += agent.programs;
        }
        overview.counts.tasks_waiting += report.tasks_waiting;
        overview.counts.tasks_running += report.tasks_running;
        const std::uint64_t started_ms = survey.now_ms - std::min(survey.now_ms, report.uptime_ms);
        if (report.uptime_ms <= report.covered_ms) {
            overview.since_ms = std::max(overview.since_ms, started_ms);
        }
    }
    // An agent that is known only from its results may be at a live node that did not report.
    const bool is_complete = std::ranges::all_of(overview.nodes, [](const OverviewNode& node) {
        return node.reported || node.state != MemberState::alive;
    });
    for (const auto& [name, sum] : sums) {
        const bool was_seen =
            sum.shown.programs + sum.tally.actions + sum.tally.decisions.samples() > 0;
        if (was_seen || is_complete) overview.agents.push_back(sum.result(name));
    }
}

// The agents that are slow or gone are the last to be left out.
void keep_notable_agents(std::vector<OverviewAgent>& agents) {
    if (agents.size() <= summary_agents_max) return;
    std::ranges::stable_sort(agents, {}, [](const OverviewAgent& agent) {
        return std::pair(agent.health == AgentHealth::detached,
                         agent.health == AgentHealth::healthy);
    });
    agents.resize(summary_agents_max);
    std::ranges::sort(agents, {}, &OverviewAgent::agent);
}

// The skills with the fewest failures, and then runs, are the first to be left out.
std::vector<OverviewSkill> summed_skills(const MeshSurvey& survey) {
    SkillTallies sums;
    SkillTallies tasks;
    for (const auto& [id, received] : survey.reports) {
        for (const SkillActivity& each : received.report.skills)
            sums[shortened(each.skill, limits::name_bytes)].add(each.tally);
        for (const SkillActivity& each : received.report.tasks) {
            const std::string name = shortened(each.skill, limits::name_bytes);
            sums.try_emplace(name);
            tasks[name].add(each.tally);
        }
    }
    std::vector<OverviewSkill> skills;
    skills.reserve(sums.size());
    for (const auto& [name, sum] : sums) {
        const SkillTally& whole = tasks[name];
        skills.push_back({name, sum.done, sum.failed, sum.percentile(50), sum.percentile(95),
                          sum.percentile(100), whole.done, whole.percentile(50),
                          whole.percentile(95), whole.percentile(100)});
    }
    if (skills.size() <= summary_skills_max) return skills;
    std::ranges::stable_sort(skills, std::greater{}, [](const OverviewSkill& each) {
        return std::pair(each.failed, each.done);
    });
    skills.resize(summary_skills_max);
    std::ranges::sort(skills, {}, &OverviewSkill::skill);
    return skills;
}

}  // namespace

Overview summary_of(const MeshSurvey& survey, const Policy& policy) {
    const Status& status = survey.status;
    const auto step_ms = static_cast<std::uint64_t>(count_ms(survey.step()));
    // Steps are numbered by the wall clock at the node's start, which may have been wrong.
    const std::uint64_t running = survey.now_ms / step_ms;
    const bool is_in_step = survey.window.last + 1 >= running && survey.window.last <= running + 1;
    const std::uint64_t end = (is_in_step ? survey.window.last : running) + 1;
    Overview overview{.node = status.id,
                      .name = status.name,
                      .mesh_name = status.mesh_name,
                      .at_ms = survey.now_ms,
                      .window = survey.length(),
                      .from_ms = (end - std::min(end, survey.window.points)) * step_ms,
                      .step = survey.step(),
                      .partial = !survey.groups || survey.local_reads > 0};
    overview.quorum = {status.voters, status.voters_available, status.voters_needed,
                       status.voters_available >= status.voters_needed};
    overview.counts.questions = survey.questions.open;
    overview.counts.conflicts = survey.conflicts.contests.size();
    overview.counts.more_conflicts = survey.conflicts.more;
    const StepTally total = add_gauges(overview, survey);
    if (survey.groups) {
        overview.counts.groups = survey.groups->groups.size();
        add_event_lag(overview, survey.groups->groups, policy);
    }
    add_nodes(overview, survey);
    add_agents_and_tasks(overview, survey);
    overview.skills = summed_skills(survey);
    add_attention(overview, survey, total.dead_tasks);
    if (overview.nodes.size() > summary_nodes_max) overview.nodes.resize(summary_nodes_max);
    keep_notable_agents(overview.agents);
    return overview;
}

}  // namespace starling::node
