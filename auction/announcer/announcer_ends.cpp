// The end of a task at its runner: who is told, and what follows of a dead letter.
#include "auction/announcer/announcer.hpp"
#include "base/limits.hpp"

#include <algorithm>
#include <iterator>

namespace starling::auction {
namespace {

std::string_view loss_in_words(AttemptEnd end) {
    if (end == AttemptEnd::crashed) return "its node crashed or became unreachable";
    if (end == AttemptEnd::lease_lost) return "its node did not renew the lease";
    if (end == AttemptEnd::run_limit) return "the attempt timed out";
    return end == AttemptEnd::stopped ? "the worker stopped" : "the worker or its node left";
}

}  // namespace

// The outcome is accepted: everybody who waits for it is told, and the task is no longer run here.
void Announcer::conclude(Work& work, const Outcome& outcome, Moment now, Effects& out) {
    const TaskId task = work.record.id;
    switch (outcome.is_shelved ? Ending::cancelled : outcome.ending) {
        case Ending::done:
            ++shared_.counters.completed;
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
    note_finished(work, now.boot_time);
    // A client that sees the letter may try it again at once, anywhere.
    if (outcome.ending == Ending::dead || work.is_awaited) notes_at_ = now.boot_time;
    report_end(work, outcome);
    tell_participants(work, outcome, out);
    answer_calls(work, outcome);
    show_concluded(work, outcome, now);
    answer_watchers(work, out);
    erase(task);
}

void Announcer::forget_concluded(BootTime now) {
    const Duration shown = shared_.timing.note_delay + shared_.timing.answer_within;
    while (!concluded_order_.empty()) {
        const auto& [since, task] = concluded_order_.front();
        const bool few = concluded_order_.size() <= limits::tasks_concluded &&
                         concluded_bytes_ <= limits::tasks_concluded_bytes;
        if (few && now < since + shown) return;
        erase_concluded(task);
        concluded_order_.pop_front();
    }
}

void Announcer::erase_concluded(const TaskId& task) {
    const auto known = concluded_.find(task);
    concluded_bytes_ -= known->second.news.held.outcome.result.size();
    concluded_.erase(known);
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
        out.send(node, Cancel{task, work.epoch, CancelPurpose::stop});
    }
}

void Announcer::report_lost(const Work& work, const Attempt& attempt) {
    std::string reason = attempt.reason;
    if (reason == name_of(attempt.end)) reason = loss_in_words(attempt.end);
    setbacks_.push_back({SetbackKind::attempt_lost, work.record.id, attempt.epoch, attempt.node,
                         work.record.spec.skill, work.record.spec.trace, std::move(reason)});
}

void Announcer::report_end(const Work& work, const Outcome& outcome) {
    if (outcome.ending == Ending::done) return;
    SetbackKind kind = outcome.dropped ? SetbackKind::dropped : SetbackKind::dead_lettered;
    if (state_of(outcome) == TaskState::cancelled) {
        kind = work.intent == Intent::bury ? SetbackKind::given_up : SetbackKind::cancelled;
    }
    setbacks_.push_back({kind, work.record.id, outcome.origin, shared_.members.self(),
                         work.record.spec.skill, work.record.spec.trace, outcome.reason});
}

void Announcer::watch(const NodeId& from, const Query& query) {
    Work* work = query.watches && query.task ? find(*query.task) : nullptr;
    if (work == nullptr || work->watchers.size() >= limits::list_entries) return;
    work->watchers.emplace(from, query.request);
}

void Announcer::answer_watchers(const Work& work, Effects& out) const {
    const Concluded& ended = concluded_.at(work.record.id);
    TaskView view = ended.view;
    view.result = ended.news.held.outcome.result;
    for (const auto& [node, request] : work.watchers) {
        out.send(node, QueryAnswer{.request = request, .views = {view}, .record = {}});
    }
}

void Announcer::answer_calls(const Work& work, const Outcome& outcome) {
    const TaskId task = work.record.id;
    for (const CallId call : work.offers) {
        acknowledged_.push_back({call, task, AckVerdict::recorded, true});
    }
    const auto& custodians = work.record.custodians;
    for (const CallId call : work.waits) finished_.push_back({call, task, outcome, custodians});
    const bool cancelled = state_of(outcome) == TaskState::cancelled;
    for (const CallId call : work.cancels) {
        const auto verdict = cancelled ? CancelVerdict::cancelled : CancelVerdict::too_late;
        cancelled_.push_back({call, task, verdict, outcome, custodians});
    }
}

// Another node runs the task: those who wait for it are served by the ledger from now on.
void Announcer::hand_over(Work& work) {
    const TaskId task = work.record.id;
    for (const CallId call : work.offers) {
        const auto verdict = work.is_held ? AckVerdict::recorded : AckVerdict::unknown;
        acknowledged_.push_back({call, task, verdict, work.has_seen_outcome});
    }
    for (const CallId call : work.waits) {
        if (!backlog_.wait(task, call)) handed_over_.emplace_back(call, task);
    }
    for (const CallId call : work.cancels) {
        cancelled_.push_back({call, task, CancelVerdict::no_quorum, {}});
    }
    erase(task);
}

void Announcer::erase(const TaskId& task) {
    Work& work = works_.at(task);
    leave_queue(work);
    leave_line(work);
    has_queue_news_ = true;
    if (work.round) --collecting_[work.record.spec.skill];
    if (gated_.contains(work.record.spec.skill)) gate_news_.push_back(task);
    if (work.ticket) open_.remove(*work.ticket);
    timers_.clear(task);
    works_.erase(task);
}

void Announcer::note_finished(const Work& work, BootTime now) {
    for (const NodeId& node : work.record.custodians) {
        notes_[node].duties.push_back({work.record.id, work.epoch, DutyNote::finished});
    }
    if (!notes_at_) notes_at_ = now + shared_.timing.note_delay;
}

void Announcer::flush_notes(Effects& out) {
    notes_at_.reset();
    for (const auto& [node, note] : std::exchange(notes_, {})) {
        for (std::size_t at = 0; at < note.duties.size(); at += limits::list_entries) {
            const auto count = std::min(limits::list_entries, note.duties.size() - at);
            const auto first = note.duties.begin() + static_cast<std::ptrdiff_t>(at);
            out.send(node, Progress{{first, first + static_cast<std::ptrdiff_t>(count)}});
        }
    }
}

// A custodian knows that the outcome was accepted: those that missed the news are told, and those
// that took the record from this node just now.
void Announcer::spread_accepted(const Work& work, const Held& held, Effects& out) const {
    const StoreResult news{work.record.id, work.record.home, held, true, work.attempts};
    for (const NodeId& node : work.record.custodians) {
        if (shared_.members.is_alive(node)) out.send(node, news);
    }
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
    Outcome outcome{Ending::dead, {}, work.reason_given, shared_.members.self(), work.epoch};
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

// Custodians may not have heard yet that the task is a dead letter.
std::uint32_t Announcer::life_after(const TaskId& ended) const {
    const auto known = concluded_.find(ended);
    if (known == concluded_.end() || parent_in(known->second.view.key)) return 0;
    const Outcome& outcome = known->second.news.held.outcome;
    return outcome.ending == Ending::dead ? outcome.origin.next_life() : 0;
}

// A call that joined offers which may not retry the letter would end with them, without effect.
void Announcer::end_barred_offers(const DeadLetter& letter, Effects& out) {
    Work* work = find(letter.record.id);
    if (work == nullptr || work->acknowledged || work->life_max >= letter.epoch.next_life()) return;
    withdraw(*work, out);
    answer_offers(*work, AckVerdict::dead_letter);
    hand_over(*work);
}

void Announcer::retry(const DeadLetter& letter, CallId call, Moment now, Effects& out) {
    end_barred_offers(letter, out);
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
    end_barred_offers(letter, out);
    if (cancel(letter.record.id, {call, "dropped"}, now, out)) return;
    Work& work = begin_again(letter, now);
    work.cancels.push_back(call);
    work.found = Held{work.epoch, Outcome{Ending::dead,
                                          {},
                                          cut_text("dropped: " + letter.reason),
                                          shared_.members.self(),
                                          work.epoch,
                                          true}};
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
    work.epoch = record.first_epoch();
    work.attempts = letter.attempts;
    work.life_max = record.home.life;  // a late requeue must not restart a later dead letter
    return work;
}

}  // namespace starling::auction
