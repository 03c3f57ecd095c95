// What the participant reports: renewals, results, failures; and what it hears of them.
#include "auction/messages/encoding.hpp"
#include "auction/participant/participant.hpp"
#include "auction/task/retry.hpp"
#include "base/assert.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "base/stored.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

// Nodes that never heard of the task were asked so often: its record is gone for good.
constexpr std::size_t unknown_max = 24;

// A result in the journal.
struct KeptResult {
    Record record;
    Epoch epoch;
    Bytes result;
    std::string worker;

    void encode(Writer& out) const {
        out.list(worker.empty() ? 3 : 4);
        record.encode(out);
        epoch.encode(out);
        out.bytes(result);
        if (!worker.empty()) out.text(worker);
    }

    static bool decode(Reader& in, KeptResult& kept) {
        take(in, kept.record);
        take(in, kept.epoch);
        kept.result = take_bytes(in, limits::result_bytes);
        if (in.remaining() > 0) kept.worker = take_text(in, limits::name_bytes);
        return in.ok();
    }
};

}  // namespace

// ---------------------------------------------------------------------------------- local workers

Participant::Job* Participant::running(const Award& award) {
    const auto job = jobs_.find(award.task);
    const bool runs = job != jobs_.end() && !job->second.report && job->second.given == award.epoch;
    return runs ? &job->second : nullptr;
}

ReportVerdict Participant::finish(const Award& award, Bytes result, Afterwards afterwards,
                                  Moment now, Effects& out) {
    Job* job = running(award);
    if (job != nullptr && result.size() > limits::long_result_bytes) {
        return ReportVerdict::too_large;
    }
    if (job != nullptr && job->has_lost_steps) {
        fail(award, {.reason = "steps refused", .kind = FailureReason::stopped}, afterwards, now,
             out);
        return ReportVerdict::unknown_task;
    }
    free_worker(award, afterwards, now.boot_time);
    if (job == nullptr) return ReportVerdict::unknown_task;
    Bytes told = long_results_.cut(award.task, std::move(result), out);
    report(award.task, {.result = std::move(told), .fault = {}}, now, out);
    return ReportVerdict::taken;
}

ReportVerdict Participant::fail(const Award& award, const Fault& fault, Afterwards afterwards,
                                Moment now, Effects& out) {
    Job* job = running(award);
    if (job != nullptr && members_.has_level_17()) job->name.tag = cut_text(fault.tag);
    free_worker(award, afterwards, now.boot_time);
    if (job == nullptr) return ReportVerdict::unknown_task;
    Report failure{.result = {}, .reason = fault.kind, .fault = fault};
    failure.fault.reason = cut_text(fault.reason);
    report(award.task, std::move(failure), now, out);
    return ReportVerdict::taken;
}

// The worker that was given this award, whether the award still counts or not.
void Participant::free_worker(const Award& award, Afterwards afterwards, BootTime now) {
    std::optional<WorkerId> freed;
    if (const Job* job = running(award)) freed = job->worker;
    for (const auto& [id, worker] : workers_) {
        if (worker.winding_down && *worker.winding_down == award) freed = id;
    }
    if (!freed) return;
    closing_.seal(*freed);
    const auto worker = workers_.find(*freed);
    if (worker != workers_.end()) worker->second.winding_down.reset();
    set_state(*freed, afterwards == Afterwards::waits ? WorkerState::waiting : WorkerState::resting,
              now);
}

void Participant::tell_worker(Job& job, StopReason reason, BootTime now) {
    if (std::exchange(job.told, true)) return;  // I6
    if (const auto worker = workers_.find(job.worker); worker != workers_.end() && !job.report) {
        worker->second.told_at = now;
        begin_closing(job, true);
    }
    if (!suspects_.empty()) isolate_at_ = now;
    close_log(job);
    if (!job.unstarted) stopped_.push_back({job.worker, job.record.id, job.given, reason});
}

// The worker may go on for a while; it is busy until it reports or waits again.
void Participant::stop_worker(Job& job, StopReason reason, BootTime now) {
    tell_worker(job, reason, now);
    const auto worker = workers_.find(job.worker);
    if (worker == workers_.end()) return;
    if (job.unstarted) return set_state(job.worker, WorkerState::waiting, now);
    worker->second.winding_down = Award{job.record.id, job.given};
    set_state(job.worker, WorkerState::resting, now);
}

ReportVerdict Participant::progress(const Award& award, std::uint32_t permille, std::string note) {
    Job* job = running(award);
    if (job == nullptr) return ReportVerdict::unknown_task;
    job->is_active = true;
    job->permille = std::min(permille, 1000U);
    note = cut_text(std::move(note));
    if (note == job->note) return ReportVerdict::taken;
    job->note = std::move(note);
    job->renew_at = std::min(job->renew_at, job->renewal_sent + note_within);
    arm(*job);
    return ReportVerdict::taken;
}

void Participant::set_retries(const Award& award, const Retries& retries) {
    if (Job* job = running(award)) job->retries = retries;
}

void Participant::revoke(const Award& award, Moment now, Effects& out) {
    Job* job = running(award);
    if (job != nullptr) hand_back(*job, FailureReason::stopped, "permit lost", now, out);
}

void Participant::drain(Moment now, Effects& out) {
    refuses_new_ = true;
    std::vector<TaskId> tasks;
    for (const auto& [task, job] : jobs_) {
        if (!job.report) tasks.push_back(task);
    }
    for (const TaskId& task : tasks) {
        stop_worker(jobs_.at(task), StopReason::leaving, now.boot_time);
        report(task, {.result = {}, .reason = FailureReason::stopped, .fault = {"node leaves"}},
               now, out);
    }
}

// ---------------------------------------------------------------------------------------- reports

void Participant::report(const TaskId& task, Report report, Moment now, Effects& out) {
    Job& job = jobs_.at(task);
    STARLING_ASSERT(!job.report.has_value());
    // It stood still: the runner may have given the task to another meanwhile.
    if (now.boot_time > job.renew_at + timing_.renew_every()) renew(job, now.boot_time, out);  // I4
    const bool is_own_fault = report.reason == FailureReason::run_limit ||
                              (report.reason == FailureReason::failed && report.fault.retryable &&
                               !report.fault.retry_after);
    if (!report.result && is_own_fault) record_end(job, false, now.boot_time, out);
    if (!report.result) end_trial(job);
    job.report = std::move(report);
    if (STARLING_MUTANT(60, job.report->result && !job.is_writing(), false)) keep(job, out);  // I3
    send_next(task, now, out);
}

void Participant::keep(const Job& job, Effects& out) const {
    out.persist(Table::results, job.record.id.view(),
                KeptResult{job.record, job.epoch, *job.report->result, job.name.agent});
}

void Participant::load(const RecordSource& records, Moment now) {
    Decoder decoder;
    records.scan(Table::results, [&](ByteView key, ByteView value) {
        auto kept = loaded_record<KeptResult>(decoder, Table::results, key, value);
        const TaskId task = kept.record.id;
        if (long_results_.lacks(task, kept.result)) {  // not all of it was written
            half_kept_.push_back(task);
            return;
        }
        STARLING_PROBE(result_read_back);
        Job& job = jobs_[task];
        long_results_.need_all(task, Need::report);
        job.record = std::move(kept.record);
        job.epoch = kept.epoch;
        job.given = kept.epoch;
        job.name.agent = std::move(kept.worker);
        job.runner = kept.epoch.granter;
        job.report = Report{std::move(kept.result), {}, {}};
        job_timers_.set(task, now.boot_time + rng_.between(Duration{0}, timing_.resend_base));
    });
}

// The runner first; then it and the custodians in turn, more and more seldom.
NodeId Participant::next_target(const Job& job, BootTime now) const {
    if (!job.report->result) return job.runner;
    std::vector<NodeId> turns;
    const std::size_t sent = job.report->sent;
    const auto custodians = members_.custodians_of(job.record);
    if (sent % 2 == 0) turns.push_back(job.runner);
    for (std::size_t i = 0; i < custodians.size(); ++i) {
        turns.push_back(custodians[(sent / 2 + i) % custodians.size()]);
    }
    for (const NodeId& node : turns) {
        if (!members_.is_away(node, now)) return node;
    }
    return turns.front();
}

void Participant::send_next(const TaskId& task, Moment now, Effects& out) {
    Job& job = jobs_.at(task);
    if (job.is_writing()) {  // I7
        if (now.boot_time >= job.renew_at) renew(job, now.boot_time, out);
        return job_timers_.set(task, job.renew_at);
    }
    close_log(job);
    const NodeId to = next_target(job, now.boot_time);
    const NodeId& granter = job.epoch.granter;
    const bool useless = !job.report->result && job.report->sent > 0 &&
                         members_.is_gone(granter, job.epoch.boot, now.boot_time) &&
                         !members_.is_awaited(granter, job.record.spec.keep_worker, now.boot_time);
    if (useless) {
        forget_job(task, out);  // a failure concerns the runner of its epoch only
        return;
    }
    send_report(job, to, out);
    const Duration again = resend_after(rng_, timing_, job.report->sent++);
    if (STARLING_MUTANT(59, true, false)) job_timers_.set(task, now.boot_time + again);
}

void Participant::send_report(Job& job, const NodeId& to, Effects& out) {
    const FreeWorkers free = digests_.tell_own(to, job.record.spec.skill);
    const Report& report = *job.report;
    if (report.result) {
        out.send(to, Inform{job.record.id, job.epoch, *report.result, free, job.name.agent,
                            job.is_plain()});
    } else {
        out.send(to, Failure{job.record.id, job.epoch, report.reason, report.fault.retryable,
                             report.fault.reason, free, report.fault.retry_after, job.name,
                             job.retries, report.fault.outage_for});
    }
}

Verdict Participant::on_informed(const NodeId& from, const Informed& message, Moment now,
                                 Effects& out) {
    const auto known = jobs_.find(message.task);
    if (known == jobs_.end()) return Verdict::unknown_task;
    Job& job = known->second;
    if (!job.report) {  // a custodian's answer to a renewal
        const bool is_news = message.verdict == InformVerdict::elsewhere &&
                             message.epoch == job.epoch && message.runner != job.runner;
        if (!is_news || !job.record.rank_of(from)) return Verdict::unknown_task;
        job.runner = message.runner;
        out.send(job.runner, Renew{message.task, job.epoch, 0, {}, false, {}, job.is_plain()});
        return Verdict::done;
    }
    const bool same = message.epoch >= job.given && message.epoch <= job.epoch;
    if (!same) return Verdict::stale;
    if (!job.report->result) {
        forget_job(message.task, out);  // a failure is heard: that is all it wants
        return Verdict::done;
    }
    switch (message.verdict) {
        case InformVerdict::accepted:
            record_end(job, true, now.boot_time, out);
            settle(message.task, true, out);
            break;
        case InformVerdict::stale:
            if (message.epoch != job.epoch) return Verdict::stale;
            settle(message.task, false, out);
            break;
        case InformVerdict::stored:
        case InformVerdict::heard:
            break;  // asked again when the timer says so
        case InformVerdict::elsewhere:
            if (message.runner == job.runner) break;
            STARLING_PROBE(runner_changed);
            job.runner = message.runner;
            send_report(job, job.runner, out);
            break;
        case InformVerdict::unknown:
            if (++job.report->unknown > unknown_max) {
                settle(message.task, false, out);
            } else if (from == job.runner && job.report->unknown <= job.record.custodians.size()) {
                // It runs the task no more; its custodians know how it ended.
                job.report->sent |= 1U;
                send_next(message.task, now, out);
            }
            break;
    }
    return Verdict::done;
}

void Participant::settle(const TaskId& task, bool accepted, Effects& out) {
    const Job& job = jobs_.at(task);
    settled_.push_back({task, job.given, accepted});
    if (!accepted) {
        ++counters_.refused_stale;
        out.trace(Event::result_stale, task.prefix(), job.epoch.round, 0);
    }
    forget_job(task, out);
}

Verdict Participant::on_stop(const Cancel& message, Moment now, Effects& out) {
    if (const auto epoch = stale_.epoch_of(message.task); epoch && *epoch <= message.epoch) {
        stale_.remove(message.task);
        remember_end(message.task, *epoch);
    }
    const auto hold = holds_.find(message.task);
    if (hold != holds_.end() && hold->second.epoch <= message.epoch) {
        release(message.task, now.boot_time);
    }
    const auto known = jobs_.find(message.task);
    if (known == jobs_.end()) return Verdict::unknown_task;
    Job& job = known->second;
    if (message.epoch < job.epoch) return Verdict::stale;
    if (!job.report) {
        stop_worker(job, StopReason::cancelled, now.boot_time);
        forget_job(message.task, out);
    } else if (job.report->result) {
        settle(message.task, false, out);
    } else {
        forget_job(message.task, out);
    }
    return Verdict::done;
}

// ----------------------------------------------------------------------------------------- leases

void Participant::renew(Job& job, BootTime now, Effects& out) {
    Renew renewal{job.record.id, job.epoch, job.permille, job.note, is_stuck(job, now)};
    for (const auto& [call, waits] : job.waits) add_shown(renewal.waits, waits);
    renewal.is_plain = job.is_plain();
    out.send(job.runner, renewal);
    if (job.asks_custodians || members_.is_gone(job.epoch.granter, job.epoch.boot, now)) {
        for (const NodeId& node : members_.custodians_of(job.record)) {
            if (node != job.runner) out.send(node, renewal);
        }
    }
    job.renewal_sent = now;
    job.renew_at = now + timing_.renew_every();
    const bool silent = now > job.renewed + timing_.lease / 5 * 4;
    if (silent && !std::exchange(job.fenced, true)) {
        out.trace(Event::task_fenced, job.record.id.prefix(), job.epoch.round);
    }
}

Verdict Participant::on_renewed(const NodeId& from, const Renewed& message, Moment now,
                                Effects& out) {
    const auto known = jobs_.find(message.task);
    if (known == jobs_.end() || known->second.report) return Verdict::unknown_task;
    Job& job = known->second;
    const bool over = message.verdict == RenewVerdict::over && job.record.rank_of(from);
    if ((from != job.runner && !over) || message.epoch != job.epoch) return Verdict::stale;
    switch (message.verdict) {
        case RenewVerdict::held:
            job.renewed = now.boot_time;
            job.fenced = false;
            job.asks_custodians = false;
            break;
        case RenewVerdict::over:
            if (job.unstarted) {
                hand_back(job, FailureReason::stopped, "award lost", now, out);
                break;
            }
            tell_worker(job, StopReason::lost, now.boot_time);
            [[fallthrough]];
        case RenewVerdict::stale:
            if (!std::exchange(job.fenced, true)) {
                out.trace(Event::task_fenced, job.record.id.prefix(), job.epoch.round);
            }
            break;
        case RenewVerdict::unknown:
            // One of them runs the task now, or knows that it has ended.
            if (!std::exchange(job.asks_custodians, true)) renew(job, now.boot_time, out);
            break;
    }
    return Verdict::done;
}

void Participant::look_after(const TaskId& task, Moment now, Effects& out) {
    Job& job = jobs_.at(task);
    if (job.report) {
        send_next(task, now, out);
        return;
    }
    if (now.boot_time >= job.run_until) {
        stop_worker(job, StopReason::run_limit, now.boot_time);
        report(task, {.result = {}, .reason = FailureReason::run_limit, .fault = {"run limit"}},
               now, out);
        return;
    }
    if (now.boot_time >= job.renew_at) renew(job, now.boot_time, out);
    arm(job);
}

void Participant::arm(const Job& job) {
    job_timers_.set(job.record.id, std::min(job.renew_at, job.run_until));
}

void Participant::on_tick(Moment now, Effects& out) {
    for (const TaskId& task : std::exchange(half_kept_, {})) {
        out.erase(Table::results, task.view());
    }
    while (const auto task = hold_timers_.take_due(now.boot_time)) release(*task, now.boot_time);
    while (const auto task = job_timers_.take_due(now.boot_time)) look_after(*task, now, out);
    while (const auto task = write_timers_.take_due(now.boot_time))
        write_on(jobs_.at(*task), now, out);
    if (isolate_at_ && now.boot_time >= *isolate_at_) isolate_suspects(now.boot_time);
    closing_.on_tick(now, out);
    decide_stale_awards(now, out);
    offer_withheld(now.boot_time);
    serve_turned_away(now.boot_time, out);
    quoter_.on_tick(now.boot_time, out);
}

std::optional<BootTime> Participant::next_deadline() const {
    const auto bids = earlier(quoter_.next_deadline(), stale_.next_deadline());
    const auto writes = earlier(write_timers_.next(), closing_.next_deadline());
    return earlier(earlier(earlier(hold_timers_.next(), job_timers_.next()), isolate_at_),
                   earlier(earlier(writes, reoffer_at_), bids));
}

}  // namespace starling::auction
