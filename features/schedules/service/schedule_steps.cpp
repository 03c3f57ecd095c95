// Schedule service: the steps that need no client. Any voter may take each of them.
#include "auction/task/view.hpp"
#include "base/hash.hpp"
#include "base/mutant.hpp"
#include "features/schedules/service/schedule_service.hpp"
#include "node/kit/schedule_times.hpp"
#include "quorum/quorum.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration schedule_rank_delay = std::chrono::seconds{1};

bool spares_ended_runs() {
    return STARLING_MUTANT(474, true, false);
}

}  // namespace

// ---- timers

void ScheduleService::on_record(const StrictRecord& stored, const Turn& turn) {
    const auto record = unpacked_record<ScheduleRecord>(stored.value);
    if (!record) {
        upcoming_.erase(stored.name);
        return timers_.clear(stored.name);
    }
    upcoming_[stored.name] = {record->next_ms(), !record->pending.empty(), record->handled_ms};
    replan_after_changes(turn.now);
    plan(stored.name, turn.now);
}

void ScheduleService::plan(const std::string& name, Moment now) {
    const Upcoming& upcoming = upcoming_.at(name);
    const bool has_pending = STARLING_MUTANT(471, upcoming.has_pending, false);
    const bool is_voter = std::ranges::count(voters_, gossip_.id()) > 0;
    if (!is_voter || (!has_pending && !upcoming.next_ms)) return timers_.clear(name);
    const auto score = [&](const NodeId& voter) {
        return Hasher("starling/v1/schedule-home").add(name).add(voter.view()).finish64();
    };
    const std::uint64_t own = score(gossip_.id());
    const auto rank =
        std::ranges::count_if(voters_, [&](const NodeId& voter) { return score(voter) > own; });
    // The node that made a run pending goes first, and needs no timer for that.
    Duration left = schedule_rank_delay;
    if (!has_pending) {
        const std::uint64_t now_ms = wall_ms(now.wall);
        const auto most_ms = static_cast<std::uint64_t>(count_ms(schedule_duration_max));
        const std::uint64_t next_ms =
            std::clamp(upcoming.next_ms.value_or(0), now_ms, now_ms + most_ms);
        left = std::chrono::milliseconds(static_cast<std::int64_t>(next_ms - now_ms));
    }
    timers_.set(name, now.boot_time + left + rank * schedule_rank_delay, StepRank::first);
}

// The timers depend on which voters respond, and run on the boot-time clock.
void ScheduleService::replan_after_changes(Moment now) {
    if (upcoming_.empty()) return;
    std::vector<NodeId> voters;
    std::ranges::copy_if(quorum_.registers().voter_nodes(), std::back_inserter(voters),
                         [&](const NodeId& voter) { return gossip_.may_answer(voter); });
    if (!clock_steps_.take(now) && voters == voters_) return;
    voters_ = std::move(voters);
    for (const auto& each : upcoming_) plan(each.first, now);
}

void ScheduleService::on(const NodeId& from, const VoterTime& frame, const Turn& turn) {
    clock_.on(from, frame, turn);
}

void ScheduleService::on_tick(const Turn& turn) {
    records_.on_tick(turn);
    clock_.on_tick(turn);
    replan_after_changes(turn.now);
    for (const std::string& name : timers_.take_due(turn.now.boot_time)) step(name, turn);
}

std::optional<BootTime> ScheduleService::next_deadline() const {
    return earlier(earlier(records_.next_deadline(), clock_.next_deadline()),
                   timers_.next_deadline());
}

// ---- one step. If it fails, its timer fires again; if it writes, on_record sets the next one.

void ScheduleService::step(const std::string& name, const Turn& turn) {
    if (is_draining_ || !records_.is_loaded() || !stepping_.insert(name).second) return;
    const auto on_look = [this, name](const Result<Look>& look, const Turn& at) {
        if (look && !look->record.pending.empty()) return recover(*look);
        if (look && look->record.next_ms().value_or(UINT64_MAX) <= look->now_ms)
            return advance(*look, at);
        stepping_.erase(name);
        // The timer was early. If only the other voters say so, it keeps its pace of retries.
        const auto found = upcoming_.find(name);
        if (found != upcoming_.end() && found->second.next_ms > wall_ms(at.now.wall))
            plan(name, at.now);
    };
    look_at(name, on_look, turn);
}

ScheduleService::Offered ScheduleService::step_ender(const std::string& name) {
    return [this, name](const Result<TaskInfo>&, const Turn&) { stepping_.erase(name); };
}

void ScheduleService::look_at(const std::string& name, const Looked& then, const Turn& turn) {
    const auto on_read = [this, then](const Result<ScheduleRecord>& record, const Turn& at) {
        if (!record) return then(tl::unexpected(record.error()), at);
        const auto on_time = [this, then, read = *record](const Result<std::uint64_t>& now_ms,
                                                          const Turn& later) {
            if (!now_ms) return then(tl::unexpected(now_ms.error()), later);
            look_for_overlap({read, *now_ms}, then, later);
        };
        clock_.read(on_time, at);
    };
    edit(name, {}, on_read, turn);
}

// A task that a quorum does not know has ended long ago.
void ScheduleService::look_for_overlap(const Look& look, const Looked& then, const Turn& turn) {
    if (STARLING_MUTANT(472, !look.record.excludes_overlap(), true)) return then(look, turn);
    const TaskPeekAsk last{auction::keyed_id(look.record.last_task)};
    calls_.ask(last, [look, then](const Result<TaskInfo>& task, const Turn& at) {
        if (!task && task.error().code != ErrorCode::not_found)
            return then(tl::unexpected(task.error()), at);
        then(Look{look.record, look.now_ms, task && !auction::is_final(task->state)}, at);
    });
}

void ScheduleService::advance(const Look& look, const Turn& turn) {
    const std::string& name = look.record.spec.name;
    ScheduleRecord next = look.record;
    next.advance(look.now_ms, look.overlaps);
    const auto change = [before = encoded(look.record),
                         next](ScheduleRecord& record) -> std::optional<Error> {
        if (encoded(record) == before) record = next;
        return std::nullopt;
    };
    const auto on_written = [this, name, after = encoded(next)](
                                const Result<ScheduleRecord>& record, const Turn&) {
        if (record && !record->pending.empty() && encoded(*record) == after)
            return offer(record->spec, record->pending.front().key, step_ender(name));
        stepping_.erase(name);
    };
    edit(name, change, on_written, turn);
}

// A run that is too late to be offered still counts if its task exists, so this looks for it first.
void ScheduleService::recover(const Look& look) {
    const auto on_shown = [this, look](const Result<TaskInfo>& task, const Turn& turn) {
        const std::string& name = look.record.spec.name;
        const PendingRun& run = look.record.pending.front();
        if (task && auction::is_final(task->state) && spares_ended_runs())
            return settle(name, run.key, task, step_ender(name), turn);
        if (!task && task.error().code != ErrorCode::not_found) return step_ender(name)(task, turn);
        if (task || !look.record.has_expired(run, look.now_ms))
            return offer(look.record.spec, run.key, step_ender(name));
        const Result<TaskInfo> late = failure(ErrorCode::unknown, "timed_out",
                                              run.key + " could not be offered within catch_up");
        settle(name, run.key, late, step_ender(name), turn);
    };
    calls_.ask(TaskShowAsk{look.record.pending.front().key}, on_shown);
}

void ScheduleService::offer(const ScheduleSpec& spec, const std::string& key, const Offered& then) {
    const auto on_offered = [this, name = spec.name, key, then](const Result<TaskInfo>& task,
                                                                const Turn& turn) {
        const bool is_final = task || task.error().code == ErrorCode::invalid;
        if (is_final) return settle(name, key, task, then, turn);
        // An earlier offer, under the previous definition, has made the task.
        if (task.error().name == "key_differs") return settle(name, key, TaskInfo{}, then, turn);
        Error undecided = task.error();
        undecided.changed = Changed::unknown;
        undecided.hint = "the voters go on offering it; see starling task show " + key;
        then(tl::unexpected(std::move(undecided)), turn);
    };
    // While this node was paused, another voter may have offered the task, and it may have failed.
    TaskOffer run = scheduled_offer(spec, key);
    if (spares_ended_runs()) run.if_dead = IfDead::keep;
    calls_.ask(TaskOfferAsk{std::move(run)}, on_offered);
}

void ScheduleService::settle(const std::string& name, const std::string& key,
                             const Result<TaskInfo>& task, const Offered& then, const Turn& turn) {
    const auto refusal = task ? std::nullopt : std::optional(task.error().message);
    const auto change = [key, refusal](ScheduleRecord& record) -> std::optional<Error> {
        record.settle(key, refusal);
        return std::nullopt;
    };
    edit(
        name, change,
        [task, then](const Result<ScheduleRecord>&, const Turn& at) { then(task, at); }, turn);
}

}  // namespace starling::node
