#include "node/services/builds/build_service.hpp"

#include "node/kit/service_type.hpp"
#include "node/services/builds/held_calls.hpp"
#include "node/services/gates/gatekeeper.hpp"
#include "node/services/tasks/task_values.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::string_view acceptance_prefix = "starling/skill-builds/";
constexpr std::size_t task_entries_unchecked = 32;  // with more, those of ended tasks are sought
constexpr std::size_t task_entries_checked = 32;    // by one acceptance

bool will_not_run(TaskState state) {
    return state == TaskState::done || state == TaskState::cancelled;
}

void note_active(SpentEntries& spent, const std::string& build, std::uint64_t at_ms) {
    spent.active_ms[build] = std::max(spent.active_ms[build], at_ms);
}

// The last accepted build may have no worker at the moment, and a survey that is incomplete may
// have missed any earlier one. Their tasks need the new declarations too.
void add_accepted_builds(SkillBuilds& builds, const auction::Acceptances& record,
                         bool is_complete) {
    std::set<std::string> agents;
    for (auto entry = record.entries.rbegin(); entry != record.entries.rend(); ++entry) {
        const std::string& agent = entry->to.agent;
        if (!entry->task.is_zero() || (!agents.insert(agent).second && is_complete)) continue;
        builds.owners.try_emplace(entry->to);
        if (is_complete) continue;
        for (const std::string& build : entry->from) builds.owners.try_emplace({build, agent});
    }
}

}  // namespace

BuildService::BuildService(const Cores& cores)
    : auctions_(cores.auctions),
      calls_(cores.calls),
      gossip_(cores.gossip),
      records_(cores, acceptance_prefix, is_record<auction::Acceptances>,
               [this](const StrictRecord& replica, bool, const Turn&) {
                   if (auto record = unpacked_record<auction::Acceptances>(replica.value))
                       arrived_.push_back(std::move(*record));
               }) {}

void BuildService::on_tick(const Turn& turn) {
    records_.on_tick(turn);
    for (auction::Acceptances& record : std::exchange(arrived_, {}))
        auctions_.set_acceptances(std::move(record), turn.now, turn.out);
}

void BuildService::refuse(CallId call, const Error& error, const Turn& turn) {
    if (open_.erase(call) > 0) turn.out.answer(call, Failed{error});
}

void BuildService::on(CallId call, const TasksAcceptAsk& ask, const Turn& turn) {
    if (auto fault = fault_in_acceptance(ask.acceptance))
        return turn.out.answer(call, Failed{std::move(*fault)});
    open_.insert(call);
    const auto accepting = std::make_shared<Accepting>(Accepting{call, ask.acceptance});
    if (ask.acceptance.task.empty()) return find_spent(accepting, turn);
    const auto on_shown = [this, accepting](const Result<TaskInfo>& task, const Turn& later) {
        if (!task) return refuse(accepting->call, task.error(), later);
        if (will_not_run(task->state)) {
            return refuse(accepting->call,
                          {ErrorCode::not_found, "task_not_found",
                           "task " + task->id + " has ended, and will not run again",
                           "see its outcome with starling task show", Changed::no},
                          later);
        }
        if (accepting->acceptance.afresh) {
            if (const auto unfit = fault_in_fresh_start(*task))
                return refuse(accepting->call, *unfit, later);
            accepting->afresh = {task->offered_ms, task->fresh_starts};
        }
        accepting->acceptance.task = task->id;
        accepting->acceptance.skill = task->skill;
        accepting->owner = task->owner.value_or(WorkerCode{});
        find_spent(accepting, later);
    };
    calls_.ask(TaskShowAsk{ask.acceptance.task}, on_shown);
}

// The entries of tasks that wait for long must not hide the others, so each look starts elsewhere.
void BuildService::find_spent(const AcceptingPtr& accepting, const Turn& turn) {
    const auction::Acceptances& record = auctions_.acceptances_of(accepting->acceptance.skill);
    accepting->spent.before = record.number;
    std::vector<const auction::AcceptanceEntry*> single;
    for (const auction::AcceptanceEntry& entry : record.entries) {
        if (!entry.task.is_zero()) single.push_back(&entry);
    }
    if (single.size() <= task_entries_unchecked) return survey(accepting, turn);
    accepting->lookups = task_entries_checked;
    for (std::size_t each = 0; each < task_entries_checked; ++each) {
        const auto& entry = *single[(record.number * task_entries_checked + each) % single.size()];
        const auto on_found = [this, accepting, number = entry.number, from = entry.from](
                                  const Result<TaskInfo>& task, const Turn& later) {
            const bool has_moved = task && task->owner && !from.empty() &&
                                   task->why != name_of(auction::WaitReason::diverged) &&
                                   std::ranges::count(from, task->owner->build) == 0;
            if (task ? will_not_run(task->state) || has_moved
                     : task.error().code == ErrorCode::not_found)
                accepting->spent.numbers.insert(number);
            if (--accepting->lookups == 0) survey(accepting, later);
        };
        calls_.ask(TaskPeekAsk{entry.task}, on_found);
    }
}

void BuildService::survey(const AcceptingPtr& accepting, const Turn& turn) {
    SurveyPlan plan{.skill = accepting->acceptance.skill, .needs_all_builds = true};
    if (!accepting->owner) {
        plan.states = {TaskState::waiting, TaskState::open, TaskState::awarded, TaskState::running,
                       TaskState::dead};
    }
    plan.ignores = [](const SkillBuilds&, const std::string&, const WorkerCode& owner) {
        return owner.build.empty();
    };
    plan.counts = [accepting](const SkillBuilds&, const TaskInfo& task) {
        if (task.owner) note_active(accepting->spent, task.owner->build, task.offered_ms);
        return task.state != TaskState::dead;
    };
    plan.is_wanted = [this, call = accepting->call] { return open_.contains(call); };
    plan.then = [this, accepting](const Result<BuildSurvey>& found, const Turn& later) {
        found ? store(accepting, *found, later) : refuse(accepting->call, found.error(), later);
    };
    survey_builds(calls_, std::move(plan), turn);
}

void BuildService::store(const AcceptingPtr& accepting, const BuildSurvey& survey,
                         const Turn& turn) {
    const CallId call = accepting->call;
    const std::string& skill = accepting->acceptance.skill;
    SkillBuilds builds = survey.skills.contains(skill) ? survey.skills.at(skill) : SkillBuilds{};
    if (accepting->owner) builds.owners[*accepting->owner] = 1;
    if (!accepting->owner)
        add_accepted_builds(builds, auctions_.acceptances_of(skill), survey.has_all_builds);
    for (const AttachedBuild& each : builds.attached)
        note_active(accepting->spent, each.code.build, each.since_ms);
    auto entries = entries_for(accepting->acceptance, builds);
    if (!entries) return refuse(call, entries.error(), turn);
    for (auction::AcceptanceEntry& entry : *entries) {
        entry.at_ms = wall_ms(turn.now.wall);
        entry.afresh = accepting->afresh;
    }
    if (!accepting->owner && survey.has_all_builds) {
        std::set<std::string>& alive = accepting->spent.except_builds.emplace();
        for (const auto& [owner, tasks] : builds.owners) alive.insert(owner.build);
        for (const AttachedBuild& each : builds.attached) alive.insert(each.code.build);
    }
    AcceptedTasks accepted = accepted_tasks(skill, *entries, builds);
    accepted.partial = !accepting->owner && !survey.has_all_counts;
    const auto change = [accepting, entries = *entries](const Value& current,
                                                        const Turn&) -> Result<Value> {
        auto record = unpacked_record<auction::Acceptances>(current).value_or(
            auction::Acceptances{accepting->acceptance.skill});
        return with_entries(std::move(record), entries, accepting->spent)
            .map(packed_record<auction::Acceptances>);
    };
    const auto then = [this, call, accepted](const Result<Value>& value, const Turn& later) {
        if (!value) return refuse(call, value.error(), later);
        if (open_.erase(call) > 0) later.out.answer(call, Ok{accepted});
    };
    records_.change(skill_record_name(skill), change, then, turn);
}

void BuildService::on(CallId call, const StrandedTasksAsk& ask, const Turn& turn) {
    if (ask.skill.empty() && !ask.worker.build.empty()) {
        return turn.out.answer(call, task_failure(ErrorCode::invalid, "invalid",
                                                  "a build needs a skill", "give both"));
    }
    open_.insert(call);
    SurveyPlan plan{.skill = ask.skill, .states = {TaskState::waiting, TaskState::open}};
    plan.ignores = [this, worker = ask.worker](const SkillBuilds& builds, const std::string& skill,
                                               const WorkerCode& owner) {
        return !is_stranded(auctions_.acceptances_of(skill), builds, {}, {owner}, worker);
    };
    plan.counts = [this, worker = ask.worker](const SkillBuilds& builds, const TaskInfo& task) {
        const auction::Acceptances& record = auctions_.acceptances_of(task.skill);
        const TaskId id = task_named(task.id);
        const bool is_afresh =
            record.fresh_start_of(id, {task.offered_ms, task.fresh_starts}) != nullptr;
        const auction::Ownership ownership{.owner = task.owner.value_or(WorkerCode{}),
                                           .is_requeued = task.requeued,
                                           .is_repeatable = task.repeatable || is_afresh};
        return is_stranded(record, builds, id, ownership, worker);
    };
    plan.is_wanted = [this, call] { return open_.contains(call); };
    plan.then = [this, call, worker = ask.worker](const Result<BuildSurvey>& found,
                                                  const Turn& later) {
        if (!found) return refuse(call, found.error(), later);
        open_.erase(call);
        later.out.answer(call, Ok{stranded_in(*found, worker)});
    };
    survey_builds(calls_, std::move(plan), turn);
}

void BuildService::on(CallId call, const CallsAdmitAsk& ask, const Turn& turn) {
    const auto report = award_of(ask.award).and_then([&](const auction::Award& award) {
        auction::Takeover* takeover = auctions_.workers().takeover_of(award);
        return takeover == nullptr ? Result<AdmitReport>()
                                   : admit_held(*takeover, award.task, ask.held);
    });
    if (!report) return turn.out.answer(call, Failed{report.error()});
    turn.out.answer(call, Ok{*report}, Gate::open);
}

STARLING_REGISTER_SERVICE(BuildService)

}  // namespace starling::node
