// The coordinator of a task with a step log: it stores the head under its own epoch before it
// awards the task, and it ends the waits of a suspended task.
#include "auction/announcer/announcer.hpp"
#include "auction/task/retry.hpp"
#include "base/mutant.hpp"

#include <utility>

namespace starling::auction {
namespace {

// These rounds of a life remain for ending the task.
constexpr std::uint32_t rounds_spared = 512;

// A head is sent so often, over about 3 s, before its missing segments cost a round.
constexpr std::size_t lacking_repetitions = 4;

// A parent also resumes a subtask that it has only given up, which accepts no build.
bool is_requeued_by_client(const TaskSpec& spec) {
    const auto parent = parent_in(spec.key);
    return !parent || spec.is_requeued_alone || spec.parent_life > parent->life;
}

// The head with which a life begins, from that of the life before if there was one.
LogHead first_head_of(const Work& work) {
    if (work.head == nullptr) {
        return {.epoch = {}, .waits = preconditions_of(work.record.spec), .has_started = false};
    }
    LogHead head = *work.head;
    head.rejections = 0;
    head.stopped_by.clear();
    head.ownership.stopped_at = 0;
    head.ownership.discarding_starts = 0;
    head.ownership.is_requeued =
        !head.ownership.owner.build.empty() && is_requeued_by_client(work.record.spec);
    if (head.has_started) head.waits.clear();
    for (Wait& wait : head.waits) wait.has_failed = false;
    return head;
}

// Returns the new segment, if there is one.
Bytes apply_wakeup(Wakeup& wakeup, LogHead& head) {
    if (head.epoch.round % Epoch::rounds_of_life >= Epoch::rounds_of_life - rounds_spared &&
        !wakeup.ending) {
        wakeup.ending = Outcome{Ending::dead, {}, "resumed more than 65,000 times", {}, {}};
    }
    ++head.version;
    ++head.wakeups;
    if (wakeup.is_rejection) ++head.rejections;
    head.position = wakeup.position;
    // If its outcome is lost, a task that ends must still be waiting.
    if (!wakeup.ending) head.waits = STARLING_MUTANT(488, wakeup.waits, head.waits);
    head.has_started = head.has_started || head.waits.empty();
    return wakeup.entries.empty() ? Bytes() : head.append(wakeup.entries);
}

}  // namespace

bool Announcer::wake(const Custody& custody, Wakeup wakeup, Moment now, Effects& out) {
    Work* work = find(custody.record.id);
    if (work == nullptr) {
        work = &take_over(custody, now);
        if (const auto ticket = std::exchange(work->ticket, std::nullopt)) open_.remove(*ticket);
    } else if (work->winner && is_winner(*work, work->winner->node, custody.highest)) {
        merge(work->attempts, custody.attempts);  // its winner's report is still on the way
        const std::string_view reason = wakeup.is_rejection ? checked_reason : "";
        end_attempt(*work, AttemptEnd::suspended, std::string(reason), now);
    } else if (work->epoch() < custody.highest && !talks_to_ledger(work->stage)) {
        leave_round(*work, out);  // it has not noticed that another node took the task over
        merge(work->attempts, custody.attempts);
        work->winner.reset();
        work->runners_up.clear();
        work->proposer.adopt(custody.highest);
    } else {
        return false;
    }
    out.trace(Event::task_woken, work->record.id.prefix(), work->epoch().round);
    work->excluded.reset();
    work->wakeup = std::make_shared<Wakeup>(std::move(wakeup));
    ask(*work, Intent::award, now, out);
    return true;
}

void Announcer::note_head(Work& work, const HeadPtr& head) {
    if (head == nullptr || head->epoch.life() < work.record.first_life) return;
    if (head->outranks(work.head.get())) work.head = head;
    work.progress = std::max(work.progress, head->progress);
}

Attempts Announcer::counted_attempts(const Work& work) {
    return attempts_since(work.attempts, work.record.home.life, work.progress);
}

// I10. Returns false if there is nothing to store.
bool Announcer::store_head(Work& work, Moment now, Effects& out) {
    const TaskSpec& spec = work.record.spec;
    if (work.head == nullptr && !spec.has_preconditions()) return false;
    if (work.head != nullptr && work.head->epoch == work.epoch()) return false;
    const bool is_of_life = work.head != nullptr && work.head->epoch.life() == work.epoch().life();
    const Restart& restart = work.record.restart;
    const bool restarts = work.head != nullptr && work.head->epoch.life() < restart.life;
    if (work.wakeup != nullptr && (restarts || !is_same_version(work.wakeup->seen, work.head))) {
        work.wakeup.reset();
    }
    if (STARLING_MUTANT(482, false, is_of_life && work.head->waits.empty())) return false;
    LogHead head = is_of_life ? *work.head : first_head_of(work);
    head.epoch = work.epoch();
    head.written_ms = wall_ms(now.wall);
    if (!is_of_life && !spec.order_key.empty()) {
        std::erase_if(head.waits, [](const Wait& wait) { return wait.owned == Owned::order; });
        head.waits.push_back(
            wait_for_order(spec.order_key, {work.record.id, work.epoch().life()}, head.written_ms));
    }
    work.segment = work.wakeup == nullptr ? Bytes() : apply_wakeup(*work.wakeup, head);
    if (restarts) {
        const LoggedChoices logged{.life = restart.life, .restart = restart.step};
        work.segment = head.append({logged.entry(head.written_ms)});
    }
    work.progress = std::max(work.progress, head.progress);
    work.head = std::make_shared<const LogHead>(std::move(head));
    enter(work, Stage::writing, now.boot_time);
    send_ledger(work, now, out);
    return true;
}

void Announcer::on_head_stored(Work& work, Moment now, Effects& out) {
    const std::shared_ptr<Wakeup> wakeup = std::exchange(work.wakeup, nullptr);
    work.segment = Bytes();
    if (wakeup != nullptr && wakeup->ending) {
        Outcome outcome = *wakeup->ending;
        if (outcome.ending != Ending::done) {
            outcome.executor = shared_.members.self();
            outcome.origin = work.epoch();
        }
        return store(work, outcome, now, out);
    }
    if (work.head->waits.empty()) return follow_intent(work, now, out);
    leave_suspended(work, out);
}

// A suspended task has no coordinator.
void Announcer::leave_suspended(Work& work, Effects& out) {
    out.trace(Event::task_suspended, work.record.id.prefix(), work.epoch().round);
    hand_over(work);
}

Verdict Announcer::on_log_written(const NodeId& from, const LogWritten& message, Moment now,
                                  Effects& out) {
    Work* work = find(message.task);
    if (work == nullptr) return Verdict::unknown_task;
    if (work->stage != Stage::writing || message.epoch != work->epoch()) return Verdict::stale;
    if (!counts_vote(*work, from, message.electorate, now, out)) return Verdict::not_invited;
    if (message.verdict == LogVerdict::stored) {
        work->proposer.on_ack(from);
        on_majority(*work, now, out);
    } else if (message.highest > work->epoch()) {
        outbid(*work, message.highest, now, out);
    } else if (message.verdict == LogVerdict::over) {
        ask(*work, work->intent, now, out);  // the grants will show how it ended
    } else if (message.verdict == LogVerdict::lacking &&
               STARLING_MUTANT(489, work->repetitions >= lacking_repetitions, false)) {
        // The only voter that had the last segment may be gone. Then it was never confirmed.
        ask(*work, work->intent, now, out);
    }
    return Verdict::done;
}

}  // namespace starling::auction
