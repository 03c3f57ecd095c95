// The step log of a run at its winner's node, and what the run waits for.
#include "auction/participant/participant.hpp"
#include "auction/steps/fresh_starts.hpp"
#include "auction/task/retry.hpp"
#include "base/blob_ref.hpp"

#include <algorithm>
#include <utility>

namespace starling::auction {

// --------------------------------------------------------------------------------------- starting

// I7
void Participant::start_run(Job& job, Assignment assignment, const HeadPtr& head) {
    const TaskSpec& spec = assignment.record.spec;
    job.run = assignment.attempt;
    job.payload_bytes = whole_size(spec.payload);
    if (!spec.check.empty()) job.checked_payload = spec.payload;
    if (head != nullptr) {
        job.writer.emplace(job.record.id, job.epoch, head);
        assignment.head = head;
        assignment.attempt -= std::min(head->suspensions, assignment.attempt - 1);
        if (head->segments == 0) begin_log(job, assignment, {});
    }
    if (head != nullptr && head->segments > 0) {
        job.read = log_reads_.begin(
            {LogReader::worker, job.record.id, 1, head->segments, head->hash, head->bytes});
    } else if (!suspects_.contains(job.record.id)) {
        return assignments_.push_back(std::move(assignment));
    }
    job.unstarted = std::make_unique<Assignment>(std::move(assignment));
}

// A fresh start is the first write of its run, so no step or result is stored without it.
void Participant::begin_log(Job& job, Assignment& assignment, LogEntries entries) {
    const std::string& skill = job.record.spec.skill;
    const RosterEntry* worker = roster_.find(skill, job.name.id);
    const BoundTask bound = BoundTask::of(job.record, assignment.head);
    job.has_started_afresh =
        worker != nullptr && roster_.verdict_on(worker->profile, skill, bound).starts_afresh;
    if (job.has_started_afresh) {
        const FreshStart start{job.epoch.round, bound.binding.ownership.owner, worker->profile.code,
                               job.run};
        entries.push_back(start.entry(job.started_ms));
    }
    if (std::ranges::any_of(entries, &LogEntry::is_fresh_start)) {
        job.whole_log = std::make_shared<const LogEntries>(std::move(entries));
        entries = current_entries(*job.whole_log);
    }
    if (job.has_started_afresh) {
        const auto is_step = [](const LogEntry& each) { return !each.is_opening; };
        const auto kept = static_cast<std::uint32_t>(std::ranges::count_if(entries, is_step));
        write_log({job.record.id, job.given},
                  {.position = {},
                   .entry = entries.back(),
                   .owner = worker->profile.code,
                   .kept_steps = kept},
                  job.awarded);
        LogHead head = *assignment.head;
        head.ownership = started_afresh(head.ownership, worker->profile.code);
        head.saved = Bytes();
        head.stopped_by.clear();
        assignment.head = std::make_shared<const LogHead>(std::move(head));
    }
    if (entries.empty()) return;
    assignment.log = job.log = std::make_shared<const LogEntries>(std::move(entries));
}

void Participant::on_log_read(const LogReads::Ended& read, Moment now, Effects& out) {
    const auto known = jobs_.find(read.wish.task);
    if (known == jobs_.end() || !known->second.unstarted || known->second.read != read.read) return;
    Job& job = known->second;
    if (!read.segments) return hand_back(job, FailureReason::released, "steps not found", now, out);
    begin_log(job, *job.unstarted, entries_in(*read.segments));
    job.read = 0;
    if (suspects_.contains(job.record.id)) return isolate_suspects(now.boot_time);
    assignments_.push_back(std::move(*std::exchange(job.unstarted, nullptr)));
}

void Participant::begin_run_limit(Job& job, BootTime now) {
    job.run_until = now + job.record.spec.run_limit;
    arm(job);
}

void Participant::hand_back(Job& job, FailureReason reason, std::string why, Moment now,
                            Effects& out) {
    stop_worker(job, StopReason::lost, now.boot_time);
    report(TaskId{job.record.id}, {.result = {}, .reason = reason, .fault = {std::move(why)}}, now,
           out);
}

// ---------------------------------------------------------------------------------------- writing

std::optional<RunState> Participant::follow_run(const Award& award) {
    Job* job = running(award);
    if (job != nullptr && job->told) job->has_lost_steps = true;
    if (job == nullptr || job->told) return std::nullopt;
    job->is_followed = true;
    return RunState{&job->record,
                    job->epoch,
                    job->writer ? job->writer->confirmed() : nullptr,
                    job->log,
                    job->payload_bytes,
                    &job->checked_payload,
                    job->whole_log,
                    job->run};
}

// Renewals prove too little: the failure detector replaces a node before its lease ends, and the
// coordinator may be cut off together with it.
RunStanding Participant::standing_of(const Award& award, BootTime now) {
    const Job* job = running(award);
    if (job == nullptr || job->told) return {};
    const auto worker = workers_.find(job->worker);
    const RosterEntry* entry = worker == workers_.end()
                                   ? nullptr
                                   : roster_.find(job->record.spec.skill, worker->second.owner);
    constexpr Duration award_trusted_for = std::chrono::milliseconds{250};
    return {!job->fenced && !job->stale_since && now < job->awarded + award_trusted_for,
            entry != nullptr && entry->is_draining};
}

std::optional<std::shared_ptr<const LogEntries>> Participant::log_of(const Award& award) {
    const Job* job = running(award);
    return job == nullptr ? std::nullopt : std::optional(job->log);
}

std::optional<DurableRun> Participant::durable_run_of(const TaskId& task) const {
    const auto found = jobs_.find(task);
    if (found == jobs_.end()) return std::nullopt;
    const Job& job = found->second;
    const TaskSpec& spec = job.record.spec;
    if (job.report || job.unstarted || spec.key.empty() || spec.local_key) return std::nullopt;
    return DurableRun{{task, job.given}, job.log, job.run_until};
}

Takeover* Participant::takeover_of(const Award& award) {
    Job* job = running(award);
    return job == nullptr ? nullptr : &job->takeover;
}

bool Participant::has_discarded_runs(const Award& award) {
    const Job* job = running(award);
    return job != nullptr && !job->told && job->whole_log != nullptr;
}

void Participant::note_activity(const Award& award) {
    if (Job* job = running(award)) job->is_active = true;
}

bool Participant::has_check(const Award& award) const {
    const auto job = jobs_.find(award.task);
    return job != jobs_.end() && !job->second.record.spec.check.empty();
}

std::uint64_t Participant::write_log(const Award& award, LogChange change, BootTime now) {
    Job* job = running(award);
    if (job == nullptr || job->told || job->record.spec.key.empty()) return 0;
    if (!job->writer) job->writer.emplace(award.task, job->epoch, nullptr);
    if (!job->writer->has_pending()) write_timers_.set(award.task, now);
    job->is_active = true;
    job->began_plain = false;
    change.spent.set_agent(job->name.agent);
    // The run only makes up for discarded steps, so it must not reset the count of attempts.
    if (job->has_started_afresh) change.is_progress = false;
    if (change.binds) {
        change.owner = job->takeover.worker;
        change.is_repeatable = change.is_repeatable && job->takeover.is_repeatable;
        job->takeover.is_repeatable = change.is_repeatable;
        for (LogEntry& entry : std::exchange(job->takeover.unwritten, {})) {
            job->writer->add({.position = {},
                              .entry = std::move(entry),
                              .is_progress = false,
                              .owner = change.owner,
                              .is_repeatable = change.is_repeatable});
        }
    }
    return job->writer->add(std::move(change));
}

ReportVerdict Participant::suspend(const Award& award, LogChange change, Afterwards afterwards,
                                   Moment now, Effects& out) {
    Job* job = running(award);
    if (job == nullptr || job->told) {
        fail(award, {.reason = "suspended too late", .kind = FailureReason::stopped}, afterwards,
             now, out);
        return ReportVerdict::unknown_task;
    }
    const bool is_checked = !change.waits.empty() && change.waits[0].kind == TaskStepKind::check;
    change.attempts = {{.epoch = job->epoch,
                        .node = members_.self(),
                        .started_ms = job->started_ms,
                        .ended_ms = wall_ms(now.wall),
                        .end = AttemptEnd::suspended,
                        .executed = true,
                        .reason = std::string(is_checked ? checked_reason : ""),
                        .run = job->run,
                        .worker = job->name}};
    change.stopped_at = job->takeover.accepted;
    if (is_checked && job->record.key_scope().mesh != 0) ++change.spent.subtasks;
    write_log(award, std::move(change), now.boot_time);
    free_worker(award, afterwards, now.boot_time);
    job->is_suspending = true;
    report(award.task, {.result = {}, .reason = FailureReason::suspended, .fault = {}}, now, out);
    return ReportVerdict::taken;
}

void Participant::write_on(Job& job, Moment now, Effects& out) {
    if (job.stale_since && now.boot_time >= *job.stale_since + timing_.lease_judged()) {
        return give_up_log(job, now, out);
    }
    const std::size_t repetitions = job.writer->send(members_, now, out);
    const Duration again =
        std::min(resend_after(rng_, timing_, repetitions), timing_.renew_every());
    write_timers_.set(job.record.id, now.boot_time + again);
}

Verdict Participant::on_log_written(const NodeId& from, const LogWritten& message, Moment now,
                                    Effects& out) {
    if (closing_.on_written(from, message)) return Verdict::done;
    const auto known = jobs_.find(message.task);
    if (known == jobs_.end() || !known->second.writer) return Verdict::unknown_task;
    Job& job = known->second;
    if (!job.writer->concerns(from, message, members_)) return Verdict::stale;
    if (message.verdict == LogVerdict::over) {
        give_up_log(job, now, out);
    } else if (message.verdict != LogVerdict::stored) {
        // A new coordinator may award the task to this run again, and has a lease's time for it.
        if (!job.stale_since) job.stale_since = now.boot_time;
    } else if (job.writer->on_stored(from, members_)) {
        after_confirmation(job, now, out);
    }
    return Verdict::done;
}

// It may forget the job.
void Participant::after_confirmation(Job& job, Moment now, Effects& out) {
    job.stale_since.reset();
    if (job.is_followed) {
        log_news_.push_back({{job.record.id, job.given}, job.writer->confirmed_changes()});
    }
    if (job.writer->is_busy()) return write_on(job, now, out);
    write_timers_.clear(job.record.id);
    if (std::exchange(job.is_suspending, false))
        settled_.push_back({job.record.id, job.given, true});
    if (job.report && job.report->result) keep(job, out);  // I3
    if (job.report) send_next(TaskId{job.record.id}, now, out);
}

// It may forget the job.
void Participant::give_up_log(Job& job, Moment now, Effects& out) {
    if (!job.report) return hand_back(job, FailureReason::stopped, "steps refused", now, out);
    if (job.report->result) return settle(TaskId{job.record.id}, false, out);
    close_log(job);
    send_next(TaskId{job.record.id}, now, out);
}

void Participant::begin_closing(const Job& job, bool has_worker) {
    if (job.record.spec.key.empty() || job.unstarted) return;
    closing_.begin({{job.record.id, job.given},
                    job.record,
                    job.log,
                    job.payload_bytes,
                    job.writer.value_or(LogWriter(job.record.id, job.epoch, nullptr)),
                    has_worker ? std::optional(job.worker) : std::nullopt,
                    job.name.agent});
}

// From now on, only a closing log can store what is not confirmed.
void Participant::close_log(Job& job) {
    const TaskId& task = job.record.id;
    if (job.is_writing() && !job.told) begin_closing(job, false);
    job.has_lost_steps = job.has_lost_steps || (job.told && job.is_followed);
    if (job.writer) job.writer->abandon();
    write_timers_.clear(task);
    if (job.unstarted) log_reads_.cancel(job.read);
    if (std::exchange(job.is_followed, false)) log_news_.push_back({{task, job.given}, {}});
    if (!std::exchange(job.is_suspending, false)) return;
    settled_.push_back({task, job.given, false});
    job.report->reason = FailureReason::stopped;
}

// A later epoch has no use for a run that is only finishing its writes.
void Participant::make_way(const TaskId& task, const Epoch& epoch, Effects& out) {
    const auto known = jobs_.find(task);
    if (known == jobs_.end()) return;
    const Job& job = known->second;
    if (job.writer && epoch > job.epoch && job.report && !job.report->result) forget_job(task, out);
}

// I8. A result whose steps are all confirmed stays valid, whatever others have recorded since.
bool Participant::continues_log(Job& job, const AcceptProposal& message, BootTime now) {
    if (!job.writer) return message.head == nullptr || job.report;
    if (!job.writer->continues(message.epoch, message.head)) return job.report && !job.is_writing();
    job.stale_since.reset();
    if (job.is_followed) {
        log_news_.push_back({{job.record.id, job.given}, job.writer->confirmed_changes()});
    }
    write_timers_.clear(job.record.id);
    if (job.writer->is_busy()) write_timers_.set(job.record.id, now);
    return true;
}

// ---------------------------------------------------------------------------------- stuck handlers

void Participant::expect_progress(const Award& award, Duration within, BootTime now) {
    Job* job = running(award);
    if (job == nullptr) return;
    count_delivery(*job);
    job->stuck_after = within;
    job->active_at = now;
    begin_run_limit(*job, now);
}

void Participant::set_waits(const TaskId& task, CallId call, std::vector<Wait> waits,
                            BootTime now) {
    const auto known = jobs_.find(task);
    if (known == jobs_.end() || known->second.report) return;
    Job& job = known->second;
    // A handler repeats its request for the same wait, which is no progress.
    if (!is_blocked(waits.empty() ? job.waits[call] : waits)) job.is_active = true;
    if (waits.empty()) job.waits.erase(call);
    if (!waits.empty()) job.began_plain = false;
    if (!waits.empty()) job.waits[call] = std::move(waits);
    job.renew_at = std::min(job.renew_at, now + note_within);
    arm(job);
}

// Called at each renewal, which is how often the coordinator can hear of it anyway.
bool Participant::is_stuck(Job& job, BootTime now) {
    const auto blocks = [](const auto& each) { return is_blocked(each.second); };
    const bool rests = !job.waits.empty() && std::ranges::none_of(job.waits, blocks);
    if (std::exchange(job.is_active, false) || rests) job.active_at = now;
    const bool is_late = job.stuck_after > Duration{0} && now >= job.active_at + job.stuck_after;
    if (!is_late || job.report || job.told) return false;
    if (!std::exchange(job.was_stuck, true)) {
        stuck_.push_back({{job.record.id, job.given},
                          job.record.spec.skill,
                          job.record.spec.key,
                          job.name.agent,
                          job.stuck_after});
    }
    return true;
}

}  // namespace starling::auction
