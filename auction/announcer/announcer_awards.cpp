// The runner and the winner of a round: award, lease, result.
#include "auction/announcer/announcer.hpp"
#include "auction/announcer/kept_runs.hpp"
#include "auction/task/retry.hpp"
#include "auction/task/suspects.hpp"
#include "base/assert.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

// Shorter runs are reported with their end, which saves each of them a write.
constexpr Duration run_told_after = std::chrono::milliseconds{250};

// The run that this node has not ended yet; zero: none is known.
std::uint32_t last_run_at(const Attempts& attempts, const NodeId& node) {
    std::uint32_t run = 0;
    for (const Attempt& each : attempts) {
        if (each.node == node && each.executed) run = std::max(run, each.run);
    }
    return run;
}

BootTime lease_end(const Work& work, const Timing& timing, BootTime now) {
    return now + std::max(timing.lease_judged(), work.record.spec.keep_worker);
}

// An award holds the payload, which a slow link carries in parts of about this size per round
// trip. The wait does not grow in a mesh whose round trips are too short to stretch the timing.
Duration award_patience(const Work& work, const Timing& timing) {
    constexpr std::int64_t part_bytes = 2048;
    const Duration stretch = std::max(timing.agree_within - Timing{}.agree_within, Duration{});
    const auto parts = static_cast<std::int64_t>(work.record.spec.payload.size()) / part_bytes;
    return timing.agree_within / 2 + std::min(parts * stretch, timing.lease);
}

}  // namespace

void Announcer::award(Work& work, const Bid& bid, Moment now, Effects& out) {
    count_award(work);
    enter(work, Stage::awarded, now.boot_time);
    work.intent = Intent::award;
    work.winner = bid;
    work.permit = Permit::none;
    work.permille = 0;
    work.note.clear();
    work.is_stuck = false;
    work.is_plain = true;
    work.handler_waits.clear();
    end_earlier_attempts(work, now);
    const Attempts earlier = counted_attempts(work);
    Attempt& attempt = attempt_of(work.attempts, work.epoch(), bid.node);
    if (bid.standing != Standing::able) attempt.run = last_run_at(work.attempts, bid.node);
    if (const Attempt* before = bid.continues ? find_attempt(earlier, *bid.continues) : nullptr) {
        attempt.run = before->run;
        attempt.worker = before->worker;
    }
    inherit(attempt, earlier);
    attempt.started_ms = wall_ms(now.wall);
    ++shared_.counters.awarded;
    if (bid.standing == Standing::able) shared_.digests.reserve(bid.node, work.record.spec.skill);
    if (!std::exchange(work.awarded_before, true) && work.acknowledged) {
        const Duration after = now.boot_time - *work.acknowledged;
        awarded_.push_back(
            {work.record.id, after, work.record.spec.agent, std::min(work.queued, after)});
    }
    out.trace(Event::task_awarded, work.record.id.prefix(), work.epoch().round, bid.node.prefix(),
              bid.cost);
    // A successor can wait only for a run that the replicas know of.
    if (awaits_kept_winner(work)) confirm_epoch(work, now.boot_time, out);
    send_award(work, now.boot_time, out);
    work.lease_until = lease_end(work, shared_.timing, now.boot_time);
    work.act_at = now.boot_time + award_patience(work, shared_.timing);
    arm(work);
}

void Announcer::send_award(const Work& work, BootTime now, Effects& out) const {
    const Duration alone_for = time_alone(work.attempts, work.epoch());
    const Boot boot = work.winner->continues ? Boot{} : work.winner->boot;
    out.send(work.winner->node,
             AcceptProposal{work.record, work.epoch(), boot, shared_.timing.lease,
                            work.winner->task, left_until(work.deadline, now),
                            runs_in(work.attempts) + 1, work.winner->chosen, work.head, alone_for});
}

bool Announcer::is_winner(const Work& work, const NodeId& from, const Epoch& epoch) {
    return work.winner && STARLING_MUTANT(75, work.winner->node == from, true) &&
           STARLING_MUTANT(57, work.epoch() == epoch, true) &&
           (work.stage == Stage::awarded || work.stage == Stage::running);
}

Verdict Announcer::on_agree(const NodeId& from, const Agree& message, Moment now, Effects& out) {
    Work* work = find(message.task);
    if (work == nullptr) return Verdict::unknown_task;
    shared_.digests.on_told(from, work->record.spec.skill, message.free);
    if (!is_winner(*work, from, message.epoch)) return Verdict::stale;
    Attempt& attempt = attempt_of(work->attempts, work->epoch(), from);
    attempt.worker = message.worker;
    auto& chosen = work->winner->chosen;
    if (message.price && chosen && chosen->price && message.price != chosen->price) {
        attempt.bids = with_new_bid(attempt.bids, *chosen->price, *message.price,
                                    work->record.spec.prefer.value_or(cheapest));
        chosen->price = message.price;
    }
    if (work->stage == Stage::running) return Verdict::repeated;
    run(*work, now, out);
    return Verdict::done;
}

void Announcer::run(Work& work, Moment now, Effects& out) {
    enter(work, Stage::running, now.boot_time);
    note_run(work.attempts, work.epoch(), work.winner->node);
    for (const Bid& bid : std::exchange(work.runners_up, {})) {
        if (!bid.continues) continue;
        out.send(bid.node, Renewed{work.record.id, *bid.continues, RenewVerdict::over});  // I12
    }
    work.lease_until = lease_end(work, shared_.timing, now.boot_time);
    // The winner stops itself at the limit; this is for one that does not.
    work.run_until = now.boot_time + work.record.spec.run_limit + shared_.timing.lease;
    if (time_alone(work.attempts, work.epoch()) > Duration{0}) work.run_until += suspect_patience;
    out.trace(Event::task_agreed, work.record.id.prefix(), work.epoch().round,
              work.winner->node.prefix());
    work.confirm_at = now.boot_time + run_told_after;
    // One crash would erase every trace of a local run, so a few of them a second do not wait.
    if (work.winner->node == shared_.members.self() && now.boot_time >= own_run_told_from_) {
        own_run_told_from_ = *work.confirm_at;
        confirm_epoch(work, now.boot_time, out);
    }
    work.act_at = std::min(work.lease_until, work.run_until);
    if (STARLING_MUTANT(58, false, true)) work.act_at = now.boot_time + 24 * std::chrono::hours{1};
    arm(work);
}

// I11
void Announcer::confirm_epoch(Work& work, BootTime now, Effects& out) {
    work.confirm_at.reset();
    if (work.is_unsold()) {
        const Timing& timing = shared_.timing;
        work.confirm_at = rounded_down(now + timing.duty, timing.duty_step());
        // Workers decline an outdated epoch. Other tasks ask rarely, because thousands may wait.
        const auto turn =
            (now - work.acknowledged.value_or(now) + timing.duty_step()) / timing.duty;
        if (work.waits.empty() && work.empty_rounds == 0 && turn % 6 != 0) return;
    }
    const Grant grant{work.record.id, work.record.home, work.epoch(), work.attempts};
    for (const NodeId& node : work.record.custodians) {
        if (shared_.members.is_away(node, now)) continue;
        // A grant takes a frame in each direction, and makes the custodian read a dormant task.
        if (work.is_unsold()) {
            checks_.ask(node, grant.task, grant.epoch, out);
        } else {
            out.send(node, grant);
        }
    }
}

// An earlier coordinator has reported the start of these attempts, but not their end.
void Announcer::end_earlier_attempts(Work& work, Moment now) const {
    for (Attempt& attempt : work.attempts) {
        if (attempt.end != AttemptEnd::running || attempt.epoch >= work.epoch()) continue;
        if (work.outcome && work.outcome->origin == attempt.epoch) continue;
        const Members& members = shared_.members;
        const bool has_crashed = attempt.node == attempt.epoch.granter &&
                                 members.has_crashed(attempt.node, attempt.epoch.boot);
        attempt.end = has_crashed ? AttemptEnd::crashed : AttemptEnd::superseded;
        if (members.is_silent(attempt.node)) attempt.end = AttemptEnd::lease_lost;
        attempt.ended_ms = wall_ms(now.wall);
    }
}

// Another node agreed to run it, or it ends otherwise.  Before that the earlier winner may still be
// the one whose result is taken.
bool Announcer::is_over(const Work& work, const NodeId& from, const Epoch& epoch) {
    if (epoch >= work.epoch()) return false;
    if (work.stage == Stage::running) return work.winner->node != from;
    return work.stage == Stage::storing && work.outcome->origin != epoch;
}

std::optional<Verdict> Announcer::on_renew(const NodeId& from, const Renew& message, Moment now,
                                           Effects& out) {
    Work* work = find(message.task);
    if (work == nullptr) return std::nullopt;
    RenewVerdict verdict = RenewVerdict::held;
    if (is_winner(*work, from, message.epoch)) {
        if (work->stage == Stage::awarded) run(*work, now, out);  // its agree was lost
        work->permille = message.permille;
        work->note = message.note;
        work->is_stuck = message.is_stuck;
        work->is_plain = message.is_plain;
        work->handler_waits = message.waits;
        work->lease_until = lease_end(*work, shared_.timing, now.boot_time);
        work->act_at = std::min(work->lease_until, work->run_until);
        arm(*work);
    } else if (message.epoch != work->epoch()) {
        const bool returns = message.is_plain && on_return(*work, from, message.epoch, now, out);
        const bool over = !returns && is_over(*work, from, message.epoch);
        verdict = over ? RenewVerdict::over : RenewVerdict::stale;
    }
    out.send(from, Renewed{message.task, message.epoch, verdict});
    return verdict == RenewVerdict::held ? Verdict::done : Verdict::stale;
}

// No agreement in time, or the bid was taken back: once more, then the next.
void Announcer::next_award(Work& work, Moment now, Effects& out) {
    const bool there = shared_.members.is_alive(work.winner->node);
    if (awaits_kept_winner(work)) {
        const auto end = end_of_wait(work, work.winner->node, shared_.members, now.boot_time);
        if (!end && now.boot_time < work.lease_until) {
            ++work.repetitions;
            if (there) send_award(work, now.boot_time, out);
            work.act_at = now.boot_time + shared_.timing.renew_every();
            return arm(work);
        }
        if (work.winner->continues)
            return lose(work, end.value_or(AttemptEnd::lease_lost), now, out);
        work.runners_up.clear();  // their bids are old by now
    } else if (work.repetitions++ == 0 && there && now.boot_time >= work.act_at) {
        STARLING_PROBE(award_sent_again);
        send_award(work, now.boot_time, out);
        work.act_at = now.boot_time + award_patience(work, shared_.timing);
        // The winner's node may have to call the bid function again.
        const auto& chosen = work.winner->chosen;
        if (chosen && chosen->basis) work.act_at += bid_time(work.record.spec);
        arm(work);
        return;
    }
    STARLING_PROBE(award_declined);
    end_attempt(work, AttemptEnd::declined, "", now);
    ask(work, Intent::award, now, out);
}

void Announcer::end_attempt(Work& work, AttemptEnd end, const std::string& reason, Moment now) {
    Attempt& attempt = attempt_of(work.attempts, work.epoch(), work.winner->node);
    attempt.end = end;
    attempt.ended_ms = wall_ms(now.wall);
    attempt.reason = reason;
    work.excluded = work.winner->node;
    work.winner.reset();
    work.note.clear();
}

// The winner is gone, silent or too slow.
void Announcer::lose(Work& work, AttemptEnd end, Moment now, Effects& out) {
    STARLING_PROBE(winner_lost);
    out.trace(Event::task_reassigned, work.record.id.prefix(), work.epoch().round,
              static_cast<unsigned>(end));
    if (end == AttemptEnd::run_limit) {
        out.send(work.winner->node, Cancel{work.record.id, work.epoch(), CancelPurpose::stop});
        ++shared_.counters.retried;
    } else {
        ++shared_.counters.reassigned;
    }
    const NodeId node = work.winner->node;
    end_attempt(work, end, std::string(name_of(end)), now);
    replies_.report_lost(work, attempt_of(work.attempts, work.epoch(), node));
    try_again(work, now, out);
}

void Announcer::try_again(Work& work, Moment now, Effects& out) {
    work.runners_up.clear();
    if (auto reason = given_up(counted_attempts(work), work.record.spec)) {
        bury(work, std::move(*reason), now, out);
        work.is_out_of_attempts = true;
    } else {
        ask(work, Intent::award, now, out);
    }
}

Verdict Announcer::on_failure(const NodeId& from, const Failure& message, Moment now,
                              Effects& out) {
    Work* work = find(message.task);
    const auto noted = work == nullptr ? InformVerdict::unknown : InformVerdict::heard;
    out.send(from, Informed{message.task, message.epoch, noted, shared_.members.self()});
    if (work == nullptr) return Verdict::unknown_task;
    if (shared_.digests.on_told(from, work->record.spec.skill, message.free)) {
        look_everywhere_ = true;
    }
    if (!is_winner(*work, from, message.epoch)) return Verdict::stale;
    if (message.reason != FailureReason::declined) {
        attempt_of(work->attempts, work->epoch(), from).worker = message.worker;
    }
    switch (message.reason) {
        case FailureReason::unwanted:
        case FailureReason::unable:
            note_run(work->attempts, work->epoch(), from);
            work->runners_up.clear();
            end_attempt(
                *work,
                message.reason == FailureReason::unable ? AttemptEnd::unable : AttemptEnd::unwanted,
                message.text, now);
            ask(*work, Intent::award, now, out);
            return Verdict::done;
        case FailureReason::declined:
            end_attempt(*work, AttemptEnd::declined, message.text, now);
            ask(*work, Intent::award, now, out);
            return Verdict::done;
        case FailureReason::released:
            lose(*work, AttemptEnd::left, now, out);
            return Verdict::done;
        case FailureReason::stopped:
            lose(*work, AttemptEnd::stopped, now, out);
            return Verdict::done;
        case FailureReason::suspended:
            leave_suspended(*work, out);
            return Verdict::done;
        case FailureReason::failed:
            end_attempt(*work, message.retry_after ? AttemptEnd::postponed : AttemptEnd::failed,
                        message.text, now);
            break;
        case FailureReason::run_limit:
            end_attempt(*work, AttemptEnd::run_limit, message.text, now);
            break;
    }
    note_run(work->attempts, work->epoch(), from);
    if (!message.retryable && !message.retry_after) {
        bury(*work, reason_for(TaskCause::failed, message.text), now, out);
        return Verdict::done;
    }
    ++shared_.counters.retried;
    rest(*work, attempt_of(work->attempts, work->epoch(), from), message, now.boot_time);
    try_again(*work, now, out);
    return Verdict::done;
}

// As long as the worker asked for, else longer after every attempt.  It stands with the attempt, so
// that the next runner keeps to it.
void Announcer::rest(Work& work, Attempt& failed, const Failure& message, BootTime now) {
    const TaskSpec& spec = work.record.spec;
    set_limits(failed, spec, message.retries, message.outage_for);
    const Retries retries = preferred(retries_of(spec), message.retries);
    const Attempts counted = counted_attempts(work);
    Duration time = message.retry_after.value_or(Duration{0});
    if (time <= Duration{0}) {
        time = rest_after_failure(rng_, shared_.timing, rests_in(counted),
                                  {retries.backoff_min, retries.backoff_max});
    }
    failed.rest = bounded_rest(time, failed, counted.size());
    work.rest_until = now + failed.rest;
}

std::optional<Verdict> Announcer::on_inform(const NodeId& from, const Inform& message, Moment now,
                                            Effects& out) {
    Work* work = find(message.task);
    backlog_.load(message.task);  // the worker repeats its result until it is accepted
    if (work == nullptr || work->stage == Stage::joining) return std::nullopt;
    const auto answer = [&](InformVerdict verdict) {
        out.send(from, Informed{message.task, message.epoch, verdict, shared_.members.self()});
    };
    if (shared_.digests.on_told(from, work->record.spec.skill, message.free)) {
        look_everywhere_ = true;
    }
    if (!may_report(*work, from, message.epoch) || !work->record.spec.check.empty()) {
        answer(InformVerdict::stale);
        return Verdict::not_invited;
    }
    const Outcome outcome{Ending::done, message.result, {}, from, message.epoch,
                          false,        message.worker};
    const bool same = work->outcome && work->outcome->origin == message.epoch;
    if (same) {
        answer(InformVerdict::stored);
        return Verdict::repeated;
    }
    if (is_winner(*work, from, message.epoch)) {
        note_run(work->attempts, work->epoch(), from);
        out.trace(Event::task_reported, work->record.id.prefix(), work->epoch().round, 0);
        work->winner.reset();
        store(*work, outcome, now, out);
        return Verdict::done;
    }
    // The worker repeats its result under the epoch with which it gets the task back.
    const bool has_rival = work->winner || (work->returned && work->returned->node == from);
    const bool is_awaited =
        awaits_kept_winner(*work) && work->winner->node == from && work->winner->continues;
    if (is_awaited ||
        (has_rival && message.is_plain && on_return(*work, from, message.epoch, now, out))) {
        answer(InformVerdict::stored);
        return Verdict::done;
    }
    // Late, but nobody else was awarded it yet: not run again.
    const bool unawarded = work->stage == Stage::open || work->stage == Stage::collecting;
    const bool is_asked = work->stage == Stage::granting || work->stage == Stage::writing;
    const bool asking = is_asked && !work->outcome;
    if (message.epoch < work->epoch() && work->intent != Intent::cancel && (unawarded || asking)) {
        note_run(work->attempts, message.epoch, from);
        leave_round(*work, out);
        STARLING_PROBE(late_result_taken);
        if (unawarded) store(*work, outcome, now, out);
        if (asking) work->outcome = outcome;
        return Verdict::done;
    }
    note_run(work->attempts, message.epoch, from);
    Attempt& attempt = attempt_of(work->attempts, message.epoch, from);
    attempt.refused = true;
    STARLING_PROBE(late_result_refused);
    if (attempt.end == AttemptEnd::running) attempt.end = AttemptEnd::superseded;
    out.trace(Event::result_stale, work->record.id.prefix(), message.epoch.round,
              work->epoch().round);
    answer(InformVerdict::stale);
    return Verdict::stale;
}

// The task ended under a later epoch, run by another node.
Verdict Announcer::on_stop(const Cancel& message, Effects& out) {
    backlog_.on_epoch(message.task, message.epoch);
    Work* work = find(message.task);
    if (work == nullptr) return Verdict::unknown_task;
    if (message.epoch <= work->epoch()) return Verdict::stale;
    leave_round(*work, out);
    if (work->winner) out.send(work->winner->node, message);
    ++shared_.counters.superseded;
    hand_over(*work);
    return Verdict::done;
}

void Announcer::answer_duty(const Duty& asked, Progress& answer) {
    const TaskRows::Row* row = stored().find(asked.task);
    Work* work = find(asked.task);
    Duty duty{asked.task, asked.epoch, DutyNote::unknown};
    if (row != nullptr && stored().epoch_of(*row) >= asked.epoch) {
        backlog_.vouch(asked.task);
        duty = {asked.task, stored().epoch_of(*row), DutyNote::waiting};
    } else if (work != nullptr && work->stage != Stage::joining && work->epoch() >= asked.epoch) {
        const bool vouches = work->is_unsold();
        if (vouches) checks_.vouch(work->is_vouched);
        duty = {asked.task, work->epoch(), vouches ? DutyNote::waiting : DutyNote::active};
    }
    if (duty.note == DutyNote::waiting) answer.queue_version = checks_.version();
    answer.duties.push_back(duty);
}

void Announcer::on_displaced(const NodeId& custodian, const Duty& duty, Effects& out) {
    if (stored().contains(duty.task)) Backlog::ask_state(custodian, duty.task, out);
    const Work* work = find(duty.task);
    if (work == nullptr || !work->is_unsold() || work->epoch() != duty.epoch) return;
    out.send(custodian, Grant{duty.task, work->record.home, work->epoch(), work->attempts});
}

bool Announcer::tell_outcome(const NodeId& custodian, const TaskId& task, Effects& out) const {
    const auto* ended = concluded_.find(task);
    if (ended == nullptr) return false;
    const Work* work = work_of(task);
    if (stored().contains(task)) return false;
    if (work != nullptr && work->record.home.revives(ended->news.home)) return false;
    out.send(custodian, ended->news);
    return true;
}

}  // namespace starling::auction
