// The end of a task at its runner: who is told, and what follows of a dead letter.
#include "auction/announcer/announcer.hpp"
#include "base/limits.hpp"

#include <algorithm>
#include <iterator>

namespace starling::auction {

namespace {

// The clock that dated the offer may be ahead of this one.
Duration age_of_offer(const Record& record, Moment now) {
    const std::uint64_t now_ms = wall_ms(now.wall);
    return std::chrono::milliseconds(now_ms - std::min(now_ms, record.offered_ms));
}

}  // namespace

// The outcome is accepted: everybody who waits for it is told, and the task is no longer run here.
void Announcer::conclude(Work& work, const Outcome& outcome, Moment now, Effects& out) {
    const TaskId task = work.record.id;
    switch (outcome.is_shelved ? Ending::cancelled : outcome.ending) {
        case Ending::done:
            ++shared_.counters.completed;
            replies_.completions.push_back(
                {work.record.spec.skill, age_of_offer(work.record, now)});
            out.trace(Event::task_accepted, task.prefix(), outcome.origin.round,
                      outcome.executor.prefix());
            break;
        case Ending::dead:
            if (outcome.dropped) break;
            ++shared_.counters.dead_lettered;
            out.trace(Event::task_dead_lettered, task.prefix(), work.attempts.size());
            break;
        case Ending::cancelled:
            ++shared_.counters.cancelled;
            out.trace(Event::task_cancelled, task.prefix());
            break;
    }
    replies_.report_end(work, outcome, shared_.members.self());
    tell_participants(work, outcome, out);
    // Voters take the closing writes of a stopped run only when they know of the end.
    if (outcome.ending != Ending::done && work.winner) work.is_awaited = true;
    replies_.answer_calls(work, outcome);
    concluded_.add(work, outcome, last_view(work, outcome, now), now.boot_time, out);
    erase(task);
}

void Announcer::tell_participants(const Work& work, const Outcome& outcome, Effects& out) const {
    const TaskId task = work.record.id;
    const bool done = outcome.ending == Ending::done;
    if (done) {
        out.send(outcome.executor,
                 Informed{task, outcome.origin, InformVerdict::accepted, shared_.members.self()});
    }
    // The nodes that may still run it, under any epoch.
    std::set<NodeId> runners;
    if (work.winner) runners.insert(work.winner->node);
    if (work.previous && !done) runners.insert(work.previous->granter);
    for (const Attempt& attempt : work.attempts) {
        const bool may_run =
            attempt.end == AttemptEnd::running || attempt.end == AttemptEnd::superseded;
        if (may_run && !done) runners.insert(attempt.node);
    }
    if (done) runners.erase(outcome.executor);
    for (const NodeId& node : runners) {
        if (!shared_.members.is_alive(node)) continue;
        out.send(node, Cancel{task, work.epoch(), CancelPurpose::stop});
    }
}

void Announcer::watch(const NodeId& from, const Query& query) {
    Work* work = query.watches && query.task ? find(*query.task) : nullptr;
    if (work == nullptr || work->watchers.size() >= limits::list_entries) return;
    work->watchers.emplace(from, query.request);
}

// Another node runs the task: those who wait for it are served by the ledger from now on.
void Announcer::hand_over(Work& work) {
    const TaskId task = work.record.id;
    replies_.answer_offers(work, work.is_held ? AckVerdict::recorded : AckVerdict::unknown);
    for (const CallId call : work.waits) {
        if (!backlog_.wait(task, call)) handed_over_.emplace_back(call, task);
    }
    replies_.expire_calls(work);
    erase(task);
}

void Announcer::erase(const TaskId& task) {
    Work& work = works_.at(task);
    leave_queue(work);
    leave_line(work);
    checks_.revoke(work.is_vouched);
    has_queue_news_ = true;
    if (work.round) --collecting_[work.record.spec.skill];
    if (gated_.contains(work.record.spec.skill)) gate_news_.push_back(task);
    if (work.ticket) open_.remove(*work.ticket);
    timers_.clear(task);
    works_.erase(task);
}

// ----------------------------------------------------------------------------------- dead letters

void Announcer::on_time_jump(const TimeJump& jump) {
    backlog_.on_time_jump(jump);
    for (auto& [task, work] : works_) {
        if (!work.deadline) continue;
        work.deadline = jump.moved(*work.deadline, wall_deadline_ms(work.record));
        arm(work);
    }
}

void Announcer::bury(Work& work, std::string reason, Moment now, Effects& out) {
    work.is_out_of_attempts = false;
    work.reason_given = cut_text(std::move(reason));
    if (const auto shown = view(work.record.id, now.boot_time)) work.reason = shown->reason;
    ask(work, Intent::bury, now, out);
}

// The asker of a transient task needs to know which agent it should not ask again.
Outcome Announcer::given_up_outcome(const Work& work) const {
    Outcome outcome{Ending::dead, {}, work.reason_given, shared_.members.self(), work.epoch()};
    if (work.intent == Intent::cancel) {
        outcome.is_shelved = work.shelves && parent_in(work.record.spec.key);
        if (!outcome.is_shelved) outcome.ending = Ending::cancelled;
        return outcome;
    }
    if (!work.record.spec.transient) return outcome;
    outcome.ending = Ending::cancelled;
    if (!work.attempts.empty()) outcome.worker = work.attempts.back().worker.agent;
    return outcome;
}

// A call would have no effect if it joined a life that another coordinator has ended, or offers
// which may not retry the letter.
void Announcer::on_dead_letter(const DeadLetter& letter, Effects& out) {
    Work* work = find(letter.record.id);
    if (work == nullptr) return;
    const bool is_fresh = work->stage == Stage::recording && !work->acknowledged;
    if (!is_fresh && work->record.home.life <= letter.epoch.life()) return hand_over(*work);
    if (work->acknowledged || work->life_max >= letter.epoch.next_life()) return;
    requests_.withdraw(*work, out);
    replies_.answer_offers(*work, AckVerdict::dead_letter);
    hand_over(*work);
}

void Announcer::retry(const DeadLetter& letter, CallId call, Moment now, Effects& out) {
    on_dead_letter(letter, out);
    if (Work* known = find(letter.record.id)) return join_calls(*known, call, now.boot_time);
    Work& work = begin_again(letter, now);
    work.offers.push_back(call);
    const Duration deadline = work.record.spec.deadline;
    if (deadline > Duration{0}) work.deadline = now.boot_time + deadline;
    enter(work, Stage::recording, now.boot_time);
    send_ledger(work, now, out);
}

// Its outcome goes with the record, so that nobody who takes over tries it again.
void Announcer::drop(const DeadLetter& letter, CallId call, Moment now, Effects& out) {
    on_dead_letter(letter, out);
    if (cancel(letter.record.id, {call, "dropped"}, now, out)) return;
    Work& work = begin_again(letter, now);
    work.cancels.push_back(call);
    const std::string reason = cut_text("dropped: " + letter.reason);
    work.proposer.carry({Ending::dead, {}, reason, shared_.members.self(), work.epoch(), true});
    enter(work, Stage::recording, now.boot_time);
    send_ledger(work, now, out);
}

Work& Announcer::begin_again(const DeadLetter& letter, Moment now) {
    Record record = letter.record;
    record.home = {1, shared_.members.self(), shared_.members.boot(), terms_ + 1,
                   letter.epoch.next_life()};
    record.before.clear();
    Work& work = claim(record, now);
    work.rank.offered = now.boot_time;
    work.proposer.adopt(record.first_epoch());
    work.attempts = letter.attempts;
    work.life_max = record.home.life;  // a late requeue must not restart a later dead letter
    return work;
}

}  // namespace starling::auction
