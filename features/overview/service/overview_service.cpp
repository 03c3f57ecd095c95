#include "features/overview/service/overview_service.hpp"

#include "features/overview/service/event_lag.hpp"
#include "features/questions/calls.hpp"
#include "node/calls/groups.hpp"
#include "node/calls/listings.hpp"
#include "node/calls/state.hpp"
#include "node/kit/service_type.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/groups/management/group_survey.hpp"
#include "quorum/quorum.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration overview_window_min = std::chrono::minutes{1};
constexpr Duration overview_window_max = std::chrono::hours{24};
constexpr Duration measured_lag_kept = std::chrono::minutes{1};  // after its successor was due
constexpr std::uint32_t overview_questions = 10;
constexpr std::size_t remembered_workers_max = 100;

bool has_same_steps(const ActivityWindow& a, const ActivityWindow& b) {
    return a.ring == b.ring && a.points == b.points;
}

// I4
Duration pause_after_measuring(const GroupList& list, Duration took) {
    constexpr Duration per_event = std::chrono::microseconds{250};
    constexpr Duration longest = std::chrono::minutes{1};
    std::uint64_t backlog = 0;
    for (const GroupInfo& group : list.groups) backlog = std::max(backlog, group.lag);
    return std::min(longest, std::max(per_event * static_cast<std::int64_t>(backlog), took * 20));
}

MemberState surveyed_state(gossip::MemberState state) {
    if (state == gossip::MemberState::alive) return MemberState::alive;
    if (state == gossip::MemberState::suspect) return MemberState::suspect;
    if (state == gossip::MemberState::dead) return MemberState::dead;
    return state == gossip::MemberState::left ? MemberState::left : MemberState::absent;
}

}  // namespace

void OverviewService::on(CallId call, const OverviewAsk& ask, const Turn& turn) {
    if (ask.window < overview_window_min || ask.window > overview_window_max) {
        const Error error{
            ErrorCode::invalid, "invalid",
            "the window of " + std::to_string(count_ms(ask.window)) + " ms is out of range",
            "use a window from 1m to 24h", Changed::no};
        return turn.out.answer(call, Failed{error});
    }
    const BootTime now = turn.now.boot_time;
    const ActivityWindow window = activity_.window_of(ask.window, now);
    std::erase_if(cache_, [&](const Cached& each) { return now >= each.until; });
    for (const Cached& each : cache_) {
        if (has_same_steps(each.window, window)) return turn.out.answer(call, Ok{each.overview});
    }
    for (auto& [number, round] : rounds_) {
        if (!has_same_steps(round.survey.window, window)) continue;
        round.callers.insert(call);
        return;
    }
    begin(call, window, turn);
}

template <class Ask>
void OverviewService::read_into(std::uint64_t number, Ask ask,
                                typename Ask::Answer MeshSurvey::*field) {
    ++rounds_.at(number).survey.local_reads;
    calls_.ask(std::move(ask), [this, number, field](const auto& answer, const Turn& /*turn*/) {
        const auto round = rounds_.find(number);
        if (round == rounds_.end()) return;
        if (answer) round->second.survey.*field = *answer;
        --round->second.survey.local_reads;
    });
}

void OverviewService::begin(CallId call, const ActivityWindow& window, const Turn& turn) {
    const std::uint64_t number = ++last_round_;
    std::vector<NodeId> members = surveyed_members(gossip_);
    members.push_back(gossip_.id());
    const BootTime now = turn.now.boot_time;
    MemberSurvey asked(gossip_, {members.begin(), members.end()}, {patience, patience / 2}, now);
    asked.send_due(ActivityWanted{number, window}, turn);
    rounds_[number] = {{call}, std::move(asked), {window}, now + patience};
    read_into(number, StatusAsk{}, &MeshSurvey::status);
    read_into(number, QuestionListAsk{{.max = overview_questions, .by_deadline = true}},
              &MeshSurvey::questions);
    read_into(number, ContestsAsk{}, &MeshSurvey::conflicts);
    read_into(number, TaskSearchAsk{{.max = 1, .counts = true, .stuck = true}}, &MeshSurvey::stuck);
    read_into(number, TaskSearchAsk{{.max = 1, .counts = true, .diverged = true}},
              &MeshSurvey::diverged);
}

void OverviewService::measure_groups(BootTime now) {
    if (is_measuring_groups_ || now < groups_due_) return;
    if (now - groups_due_ > measured_lag_kept) groups_.reset();
    is_measuring_groups_ = true;
    calls_.ask(GroupsAsk{}, [this, now](const Result<GroupList>& list, const Turn& later) {
        is_measuring_groups_ = false;
        if (!list) return;
        groups_ = *list;
        groups_due_ = later.now.boot_time + pause_after_measuring(*list, later.now.boot_time - now);
    });
}

void OverviewService::on(const NodeId& from, const ActivityReport& report, const Turn& turn) {
    const auto found = rounds_.find(report.round);
    if (found == rounds_.end()) return;
    Round& round = found->second;
    if (report.history.size() != round.survey.window.points) return;
    if (!round.members.accepts(from)) return;
    round.survey.reports[from] = {report, turn.now.boot_time - round.members.began()};
}

void OverviewService::on_call_ended(CallId call) {
    for (auto& [number, round] : rounds_) round.callers.erase(call);
}

void OverviewService::add_members(MeshSurvey& survey, BootTime now) const {
    for (const gossip::MemberView& member : gossip_.members()) {
        OverviewNode node{.id = member.id.hex(),
                          .name = member.claim ? member.claim->name : std::string(),
                          .state = surveyed_state(member.state),
                          .self = member.id == gossip_.id(),
                          .voter = quorum_.registers().electorate().seat_of(member.id) != nullptr};
        // An ephemeral node is expected to vanish, so its silence raises no alarm.
        if (member.is_ephemeral() && node.state != MemberState::alive)
            node.state = MemberState::left;
        if (member.last_heard && !node.self) {
            node.last_heard = std::max(now - *member.last_heard, Duration{0});
        }
        if (member.is_stalled()) survey.stalled.insert(node.id);
        survey.members.emplace(member.id, std::move(node));
    }
}

void OverviewService::remember_workers(const ActivityReport& report, BootTime now) {
    for (const AgentActivity& agent : report.agents) {
        const bool serves = agent.slots > 0 || (agent.programs > 0 && agent.tally.has_served);
        if (serves) workers_seen_[agent.agent] = now;
    }
    while (workers_seen_.size() > remembered_workers_max) {
        workers_seen_.erase(std::ranges::min_element(workers_seen_, {},
                                                     [](const auto& each) { return each.second; }));
    }
}

void OverviewService::conclude(Round& round, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    MeshSurvey& survey = round.survey;
    survey.now_ms = wall_ms(turn.now.wall);
    if (!survey.groups) survey.groups = groups_;
    add_members(survey, now);
    for (const auto& [agent, seen] : workers_seen_) {
        if (now - seen < survey.length()) survey.former_workers.push_back(agent);
    }
    Overview overview = summary_of(survey, rules_.policy());
    for (const auto& [id, received] : survey.reports) remember_workers(received.report, now);
    if (const auto lag = overview.gauges.event_lag.value) {
        StepTally& tally = activity_.current();
        tally.lag_us = std::max(tally.lag_us, lag);
    }
    for (const CallId caller : round.callers) turn.out.answer(caller, Ok{overview});
    cache_.push_back({survey.window, now + fresh_for, std::move(overview)});
}

// Also takes the step from the reports to the lag of the groups.
bool OverviewService::is_complete(Round& round, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    MeshSurvey& survey = round.survey;
    if (round.awaits_groups) return !is_measuring_groups_ || now >= round.ends;
    if (round.awaits_members && !round.members.is_over(now)) return false;
    round.awaits_members = false;
    if (now < round.ends && survey.local_reads > 0) return false;
    survey.now_ms = wall_ms(turn.now.wall);
    survey.groups =
        with_reported_lags(groups_without_lags(store_, gossip_, turn.out), survey, rules_.policy());
    if (survey.groups) {
        groups_.reset();
        groups_due_ = now;
        return true;
    }
    measure_groups(now);
    round.awaits_groups = true;
    round.ends = now + patience;
    return !is_measuring_groups_;
}

void OverviewService::on_tick(const Turn& turn) {
    for (auto each = rounds_.begin(); each != rounds_.end();) {
        auto& [number, round] = *each;
        const bool ends = is_complete(round, turn);
        if (round.awaits_members)
            round.members.send_due(ActivityWanted{number, round.survey.window}, turn);
        if (ends) conclude(round, turn);
        each = ends ? rounds_.erase(each) : std::next(each);
    }
}

std::optional<BootTime> OverviewService::next_deadline() const {
    std::optional<BootTime> next;
    for (const auto& [number, round] : rounds_)
        next = earlier(next, round.awaits_members ? round.members.next_deadline() : round.ends);
    return next;
}

STARLING_REGISTER_SERVICE(OverviewService)

}  // namespace starling::node
