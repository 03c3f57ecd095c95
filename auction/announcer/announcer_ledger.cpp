// The runner and the custodians: recording, epochs, outcomes.
#include "auction/announcer/announcer.hpp"
#include "auction/announcer/kept_runs.hpp"
#include "auction/task/retry.hpp"
#include "base/assert.hpp"
#include "base/buggify.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"

#include <algorithm>
#include <iterator>

namespace starling::auction {
namespace {

// A rival that recorded the key at a few replicas has no majority, because this node has one.
bool is_late_rival(const Work& work, const Epoch& epoch) {
    const Epoch first = work.record.first_epoch();
    return epoch.round == first.round && work.epoch() == first;
}

// Whether another coordinator has taken the task, and is still there.
bool is_successor(const Work& work, const Epoch& epoch, const Members& members, BootTime now) {
    const bool is_own = epoch.granter == members.self() && epoch.boot == members.boot();
    return epoch > work.epoch() && !is_own && !is_late_rival(work, epoch) &&
           !members.is_gone(epoch.granter, epoch.boot, now);
}

// A coordinator that was away can outbid its own successor, whose worker may be at work.
bool has_foreign_run(const Work& work) {
    if (work.attempts.empty()) return false;
    const Attempt& last = work.attempts.back();
    return last.end == AttemptEnd::running && last.epoch.life() == work.epoch().life() &&
           last.epoch.granter != work.epoch().granter;
}

}  // namespace

bool Announcer::is_own(const Epoch& epoch) const {
    return epoch.granter == shared_.members.self() && epoch.boot == shared_.members.boot();
}

// An epoch is awarded to one node.  Of those that this node granted itself for this work it knows
// whom; of an earlier runner's only what the custodians were told, which is not the last award.
bool Announcer::may_report(const Work& work, const NodeId& from, const Epoch& epoch) const {
    if (is_own(epoch) && epoch.term == work.term) {
        const Attempt* awarded = find_attempt(work.attempts, epoch);
        return awarded != nullptr && awarded->node == from;
    }
    return !was_another(work.attempts, epoch, from);
}

// A fresh epoch, above every one seen: whatever was awarded before counts no longer.
void Announcer::ask(Work& work, Intent intent, Moment now, Effects& out) {
    take_next_epoch(work, intent, now.boot_time, out);
    send_ledger(work, now, out);
}

void Announcer::take_next_epoch(Work& work, Intent intent, BootTime now, Effects& out) {
    leave_round(work, out);
    const bool ends = intent == Intent::cancel || intent == Intent::bury;
    if (ends && work.winner && work.intent == Intent::award) {
        Attempt& attempt = attempt_of(work.attempts, work.epoch(), work.winner->node);
        attempt.end = AttemptEnd::superseded;  // the winner is told when it is certain
    }
    work.intent = intent;
    work.proposer.prepare(shared_.members.self(), shared_.members.boot(), work.term);
    work.head.reset();
    enter(work, Stage::granting, now);
}

// Everything still unanswered in this stage, and again after a while.
void Announcer::send_ledger(Work& work, Moment now, Effects& out) {
    for (const NodeId& node : requests_.audience(work, now.boot_time)) {
        requests_.send_one(work, node, now.boot_time, out);
    }
    const Duration wait = CustodianRequests::is_thrifty(work)
                              ? shared_.timing.widen_after
                              : resend_after(rng_, shared_.timing, work.repetitions);
    ++work.repetitions;
    work.act_at = now.boot_time + wait;
    arm(work);
}

// What the first ones could not settle is put to all.
void Announcer::widen(Work& work, Moment now, Effects& out) {
    const bool thrifty = work.stage == Stage::recording || work.stage == Stage::storing;
    if (thrifty && work.repetitions == 1) {
        STARLING_PROBE(audience_widened);
        send_ledger(work, now, out);
    }
}

// ------------------------------------------------------------------------------- custodians answer

Verdict Announcer::on_granted(const NodeId& from, const GrantAnswer& message, Moment now,
                              Effects& out) {
    backlog_.on_epoch(message.task, message.highest);
    Work* work = find(message.task);
    if (work == nullptr) return Verdict::unknown_task;
    if (!counts_vote(*work, from, message.electorate, now, out)) return Verdict::not_invited;
    const bool is_lower = message.verdict == GrantVerdict::lower;
    // The successor takes the run over. Its renewals would then stop coming here, and this node
    // would outbid the successor to start the task again, and the successor would do the same.
    // Until the replicas know of the run, only this node can pass a cancellation on to it.
    const bool is_reported = (work->stage == Stage::running && !work->confirm_at) ||
                             (awaits_kept_winner(*work) && work->repetitions > 0);
    const bool loses_run = is_reported && is_lower &&
                           is_successor(*work, message.highest, shared_.members, now.boot_time);
    const bool is_displaced =
        loses_run ||
        ((work->stage == Stage::open || work->stage == Stage::collecting) &&
         (message.accepted || is_lower || message.verdict == GrantVerdict::superseded));  // I11
    if (!(talks_to_ledger(work->stage) || is_displaced) || message.epoch != work->epoch())
        return Verdict::stale;
    merge(work->attempts, message.attempts);
    // A custodian that missed the last retry shows how the life before that ended.
    const bool is_late = message.held && message.held->epoch.life() < work->record.home.life;
    if (is_displaced && is_late) return Verdict::stale;
    work->has_seen_outcome = work->has_seen_outcome || (message.held && !is_late);
    if (message.accepted && message.held && !is_late) {
        on_ended(*work, message, now, out);
        return Verdict::done;
    }
    if (work->stage == Stage::writing) return Verdict::too_late;
    // A replica that grants this record has dropped any rival record of the key.
    if (message.verdict == GrantVerdict::granted) work->proposer.forget_rival(from);
    return on_grant_verdict(*work, from, message, now, out);
}

// A key protects from doing a thing twice, not from doing it at all: when it is offered again its
// dead letter is retried. A parent offers its subtasks again in every run, which retries nothing.
void Announcer::on_ended(Work& work, const GrantAnswer& message, Moment now, Effects& out) {
    const Outcome& outcome = message.held->outcome;
    const bool fresh = work.stage == Stage::recording && !work.acknowledged;
    if (!fresh) {
        STARLING_PROBE(acceptance_spread);
        requests_.spread_accepted(work, *message.held, out);
        replies_.answer_calls(work, outcome);
        return erase(message.task);
    }
    requests_.withdraw(work, out);
    if (message.record && is_other_work(work.record.spec, message.record->spec)) {
        replies_.answer_offers(work, AckVerdict::other_work);
    } else if (outcome.ending == Ending::dead && !work.offers.empty() &&
               outcome.origin.life() < Epoch::last_life && !parent_in(work.record.spec.key)) {
        // While this node was paused, another one may have adopted and run this very record.
        const bool is_own_record =
            message.verdict == GrantVerdict::granted || message.verdict == GrantVerdict::lower;
        if (outcome.origin.life() >= work.life_max) {
            replies_.answer_offers(work, AckVerdict::dead_letter);
        } else if (!is_own_record) {
            return begin_next_life(work, outcome.origin, now, out);
        }
    }
    replies_.answer_calls(work, outcome);
    erase(message.task);
}

Verdict Announcer::on_grant_verdict(Work& work, const NodeId& from, const GrantAnswer& message,
                                    Moment now, Effects& out) {
    switch (message.verdict) {
        case GrantVerdict::granted:
            if (work.stage == Stage::storing) {
                requests_.send_one(work, from, now.boot_time, out);
                break;
            }
            work.proposer.on_ack(from);
            note_head(work, message.head);
            if (message.held) work.proposer.on_outcome(*message.held, work.record);
            on_majority(work, now, out);
            break;
        case GrantVerdict::lower:
            if (work.stage == Stage::joining) {
                work.proposer.on_ack(from);
                on_majority(work, now, out);
            } else {
                outbid(work, message.highest, now, out);
            }
            break;
        case GrantVerdict::exists:
            if (message.record && message.record->home.life < work.record.home.life) {
                // The dead letter of this key is of other work.
                replies_.answer_offers(work, AckVerdict::other_work);
                requests_.withdraw(work, out);
                hand_over(work);
                break;
            }
            widen(work, now, out);
            if (message.record) meet_rival(work, from, *message.record, now, out);
            break;
        case GrantVerdict::superseded:
            if (message.record) move(work, *message.record, now, out);
            break;
        case GrantVerdict::unknown:
            on_unknown(work, from, now.boot_time, out);
            break;
        case GrantVerdict::forgotten:
            on_forgotten(work, message.highest, now, out);
            break;
        case GrantVerdict::overloaded:
            widen(work, now, out);
            count_refusal(work, from, out);
            break;
    }
    return Verdict::done;
}

void Announcer::on_majority(Work& work, Moment now, Effects& out) {
    if (!work.proposer.has_majority(shared_.members.majority_of(work.record))) return;
    work.is_held = true;
    if (work.acknowledged) replies_.answer_offers(work);  // of a task that was adopted
    if (work.stage == Stage::storing) {
        conclude(work, *work.outcome, now, out);
        return;
    }
    if (work.stage == Stage::recording && !work.acknowledged) {
        backlog_.hand_over(work.record.id);  // an earlier task of this key, which has ended
        acknowledge(work, now.boot_time, out);
    }
    if (work.stage == Stage::joining) {
        acknowledge(work, now.boot_time, out);
        hand_over(work);
        return;
    }
    if (STARLING_MUTANT(56, work.proposer.found().has_value(), false)) {
        STARLING_PROBE(found_result_taken_up);
        store(work, work.proposer.found()->outcome, now, out);  // never another one
    } else if (work.outcome) {
        store(work, *work.outcome, now, out);
    } else if (work.stage == Stage::writing) {
        on_head_stored(work, now, out);
    } else {
        follow_intent(work, now, out);
    }
}

void Announcer::follow_intent(Work& work, Moment now, Effects& out) {
    if (work.intent == Intent::bury && work.is_out_of_attempts &&
        !given_up(counted_attempts(work), work.record.spec)) {
        work.intent = Intent::award;
    }
    if (work.intent == Intent::award && has_foreign_run(work)) work.intent = Intent::resume;
    const bool runs = work.intent == Intent::award || work.intent == Intent::resume;
    if (runs && (store_head(work, now, out) || award_returned(work, now, out))) return;
    if (const auto kept = runs ? take_kept_run(work, shared_.members, now) : std::nullopt)
        return award(work, *kept, now, out);
    switch (work.intent) {
        case Intent::award:
            if (work.runners_up.empty()) {
                open(work, now, out);
            } else {
                const Bid next = work.runners_up.front();
                work.runners_up.erase(work.runners_up.begin());
                award(work, next, now, out);
            }
            break;
        case Intent::resume:
            open(work, now, out);
            break;
        case Intent::cancel:
        case Intent::bury:
            store(work, given_up_outcome(work), now, out);
            break;
    }
}

void Announcer::acknowledge(Work& work, BootTime now, Effects& out) {
    work.acknowledged = now;
    work.proposer.forget_rivals();
    if (work.stage == Stage::recording) ++shared_.counters.offered;
    out.trace(Event::task_recorded, work.record.id.prefix(), work.proposer.ack_count());
    replies_.answer_offers(work);
}

// Somebody was granted a higher epoch.  A runner that is there keeps the task; from one that is
// gone, and for a cancellation, it is taken.
void Announcer::outbid(Work& work, const Epoch& highest, Moment now, Effects& out) {
    if (highest <= work.epoch()) return;
    STARLING_PROBE(announcer_outbid);
    out.trace(Event::task_superseded, work.record.id.prefix(), work.epoch().round, highest.round);
    const bool has_successor = is_successor(work, highest, shared_.members, now.boot_time);
    if (work.stage == Stage::recording && !work.acknowledged) {
        join(work, work.record, now, out);
        return;
    }
    if (work.intent != Intent::cancel && has_successor) {
        ++shared_.counters.superseded;
        // Offers that joined an adoption begin again, since no majority has confirmed the record.
        const TaskSpec spec = work.record.spec;
        const std::uint32_t life_max = work.life_max;
        std::vector<CallId> offers;
        const bool can_offer =
            spec.is_named() && fault_of(spec) == SpecFault::none && has_room_for(spec);
        if (!work.is_held && can_offer) offers.swap(work.offers);
        hand_over(work);
        for (const CallId call : offers) static_cast<void>(offer(spec, call, now, out, life_max));
        return;
    }
    if (!is_own(highest) && !is_late_rival(work, highest)) work.previous = highest;
    work.proposer.adopt(highest);
    const std::size_t contests = has_successor ? work.proposer.count_contest() : 0;
    if (contests == 0) return ask(work, work.intent, now, out);
    // The other node may be cancelling too. Without a pause, neither could store its outcome.
    take_next_epoch(work, work.intent, now.boot_time, out);
    const Duration longest = resend_after(rng_, shared_.timing, contests - 1);
    work.act_at = now.boot_time + rng_.between(longest / 4, longest);
    arm(work);
}

// Several nodes were offered one key.
void Announcer::meet_rival(Work& work, const NodeId& from, const Record& record, Moment now,
                           Effects& out) {
    const bool asked = work.stage == Stage::recording || work.stage == Stage::joining;
    if (record.id != work.record.id || record.home == work.record.home || !asked) return;
    if (record.home.replaces(work.record.home)) {
        join(work, record, now, out);
    } else if (work.stage == Stage::joining) {
        work.proposer.on_ack(from);  // any record of the task will do
        on_majority(work, now, out);
    } else {
        STARLING_PROBE(key_met_rival);
        work.proposer.on_rival(from, record, now.boot_time);
        judge_rivals(work, now, out);
    }
}

void Announcer::judge_rivals(Work& work, Moment now, Effects& out) {
    const auto [winner, until] =
        work.proposer.judge_rivals(work.record, shared_.members.majority_of(work.record),
                                   shared_.timing.joint_within, now.boot_time);
    if (winner != nullptr) return join(work, *winner, now, out);
    work.act_at = std::min({work.act_at, until, now.boot_time + shared_.timing.resend_base});
    arm(work);
}

// The task is on record already: this node only makes sure that a majority has it.
void Announcer::join(Work& work, const Record& record, Moment now, Effects& out) {
    STARLING_PROBE(key_joined);
    requests_.withdraw(work, out);
    if (is_other_work(work.record.spec, record.spec))
        replies_.answer_offers(work, AckVerdict::other_work);
    take_record(work, record, now.boot_time);  // one of the rivals, which go away, or its own
    // What storing a record grants: anybody may pass it on.
    work.proposer.adopt(work.record.first_epoch());
    enter(work, Stage::joining, now.boot_time);
    send_ledger(work, now, out);
}

void Announcer::count_refusal(Work& work, const NodeId& from, Effects& out) {
    work.proposer.on_refusal(from);
    if (work.proposer.can_reach(shared_.members.majority_of(work.record), work.record) ||
        work.acknowledged || work.proposer.has_rivals())
        return;
    replies_.answer_offers(work, AckVerdict::overloaded);
    requests_.withdraw(work, out);
    hand_over(work);
}

void Announcer::store(Work& work, const Outcome& outcome, Moment now, Effects& out) {
    work.outcome = outcome;
    end_earlier_attempts(work, now);
    enter(work, Stage::storing, now.boot_time);
    send_ledger(work, now, out);
}

Verdict Announcer::on_stored(const NodeId& from, const StoredResult& message, Moment now,
                             Effects& out) {
    Work* work = find(message.task);
    if (work == nullptr) return Verdict::unknown_task;
    if (!counts_vote(*work, from, message.electorate, now, out)) return Verdict::not_invited;
    if (work->stage != Stage::storing || message.epoch != work->epoch()) return Verdict::stale;
    switch (message.verdict) {
        case StoreVerdict::stored:
            work->proposer.on_stored(from);
            work->is_awaited = work->is_awaited || message.is_awaited;
            on_majority(*work, now, out);
            break;
        case StoreVerdict::lacking:
            lose_result(*work, from, now, out);
            break;
        case StoreVerdict::stale:
            if (message.accepted) {
                replies_.answer_calls(*work, message.accepted->outcome);
                erase(message.task);
            } else {
                outbid(*work, message.highest, now, out);
            }
            break;
        case StoreVerdict::unknown:
            on_unknown(*work, from, now.boot_time, out);
            break;
        case StoreVerdict::superseded:
            ask(*work, work->intent, now, out);
            break;
    }
    return Verdict::done;
}

// I8.  Its winner is gone, and took the pieces along.
void Announcer::lose_result(Work& work, const NodeId& from, Moment now, Effects& out) {
    work.proposer.on_refusal(from);
    const std::size_t majority = shared_.members.majority_of(work.record);
    if (STARLING_MUTANT(163, work.proposer.can_reach(majority, work.record), true)) return;
    const Outcome& lost = *work.outcome;
    out.trace(Event::task_reassigned, work.record.id.prefix(), lost.origin.round,
              static_cast<unsigned>(AttemptEnd::left));
    ++shared_.counters.reassigned;
    Attempt& attempt = attempt_of(work.attempts, lost.origin, lost.executor);
    attempt.end = AttemptEnd::left;
    attempt.ended_ms = wall_ms(now.wall);
    attempt.reason = "its result was lost";
    replies_.report_lost(work, attempt);
    work.outcome.reset();
    try_again(work, now, out);
}

// The task lives with other custodians now.
void Announcer::move(Work& work, const Record& record, Moment now, Effects& out) {
    if (record.id != work.record.id || !record.home.replaces(work.record.home)) return;
    moved_.push_back(record);
    if (work.intent != Intent::cancel) {
        ++shared_.counters.superseded;
        hand_over(work);
        return;
    }
    take_record(work, record, now.boot_time);
    ask(work, work.intent, now, out);
}

// Too few of the custodians have been there for long: the task moves to others.  From now on, and
// only now, a second acceptance is possible: by the old majority, should it come back unheard.
void Announcer::rehome(Work& work, Moment now, Effects& out) {
    leave_round(work, out);
    Record& record = work.record;
    record.before = record.custodians;
    record.custodians = custodians_for(record.id);
    record.home = {record.home.generation + 1, shared_.members.self(), shared_.members.boot(),
                   work.term, record.home.life};
    work.proposer.advance(shared_.members.self(), shared_.members.boot(), work.term);
    work.homeless_since.reset();
    STARLING_PROBE(task_rehomed);
    ++shared_.counters.rehomed;
    out.trace(Event::task_rehomed, record.id.prefix(), record.home.generation,
              record.custodians.size());
    enter(work, Stage::recording, now.boot_time);
    judge_majority(work, now.boot_time);
    send_ledger(work, now, out);
}

}  // namespace starling::auction
