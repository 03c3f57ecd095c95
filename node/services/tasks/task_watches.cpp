// Programs that follow a task which they did not offer in this call.
//
// The end of the task is pushed by its runner. Other changes are found by asking the custodians.
#include "node/services/tasks/task_service.hpp"
#include "node/services/tasks/task_values.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration shortest_poll = std::chrono::milliseconds{250};
constexpr Duration longest_poll = std::chrono::seconds{1};  // while nothing changes

Bytes changing_part(const TaskInfo& info) {
    Bytes bytes;
    Writer out(bytes);
    write_fields(out, info.state, info.why, info.winner, info.worker, info.note, info.attempts,
                 info.stuck, info.step_count);
    return bytes;
}

}  // namespace

void TaskService::on(CallId call, const TaskWatchAsk& ask, const Turn& turn) {
    if (!show(call, ask.task, Wanted::watch, turn)) return;
    Watching& watch = watches_[call] = {.streams = ask.changes, .word = ask.task};
    watch.waiter = TaskId::from_hex(ask.within);
    if (ask.wait_for > Duration{0}) watch.until = turn.now.boot_time + ask.wait_for;
}

void TaskService::end_watch(CallId call) {
    const auto watch = watches_.extract(call);
    polls_.clear(call);
    if (!watch || !watch.mapped().is_listed) return;
    deadlocks_.remove(call);
    workers_.set_waits(*watch.mapped().waiter, call, {}, ticked_);
}

// After a restart, the replicas that have the task may not be back yet.
bool TaskService::looks_again(CallId call, bool partial, BootTime now) {
    const auto watch = watches_.find(call);
    if (watch == watches_.end() || (watch->second.until && now >= *watch->second.until))
        return false;
    const auction::Members& members = auctions_.members();
    std::size_t voters = 0;
    for (const NodeId& voter : members.seats().seated) voters += members.is_alive(voter) ? 1U : 0U;
    if (voters >= members.seats().majority() && !(partial && now < members.settled())) return false;
    polls_.set(call, now + shortest_poll);
    return true;
}

void TaskService::poll_watches(const Turn& turn) {
    while (const auto call = polls_.take_due(turn.now.boot_time)) {
        if (shows_.contains(*call)) continue;  // the answer sets the next poll
        const TaskId& task = watches_.at(*call).task;
        if (task.is_zero()) {
            show(*call, std::string(watches_.at(*call).word), Wanted::watch, turn);
        } else if (tasks_.show(*call, task, turn.now, turn.out) ==
                   auction::AskVerdict::overloaded) {
            polls_.set(*call, turn.now.boot_time + shortest_poll);
        } else {
            shows_[*call] = Wanted::watch;
        }
    }
}

// The full record is with the custodians, so they are asked once more.
void TaskService::on_watched_end(CallId call, const Turn& turn) {
    watches_.at(call).awaits_end = false;
    polls_.set(call, turn.now.boot_time);
}

void TaskService::tell_watched(const auction::Shown& shown, const Turn& turn) {
    const auto known = watches_.find(shown.call);
    if (known == watches_.end()) return;
    Watching& watch = known->second;
    const BootTime now = turn.now.boot_time;
    const auto answer = [&](const auto& last) {
        turn.out.answer(shown.call, last);
        end_watch(shown.call);
        tasks_.forget(shown.call);
    };
    const bool is_overdue = watch.until && now >= *watch.until;
    if (!shown.view) {
        const bool may_return = !watch.task.is_zero() && shown.partial && !is_overdue;
        if (may_return) return polls_.set(shown.call, now + longest_poll);
        return answer(task_not_shown(shown.task.hex(), may_exist(shown), gossip_));
    }
    watch.task = shown.task;
    const TaskInfo info = shown_info(shown);
    if (auction::is_final(info.state)) {
        const auto missing = watch.streams ? std::nullopt : missing_result(info, shown.view->text);
        return missing ? answer(*missing) : answer(Ok{info});
    }
    if (auto refusal =
            watch.waiter ? ordered_.refusal_of_wait(info, *watch.waiter, turn) : std::nullopt) {
        return answer(Failed{std::move(*refusal)});
    }
    if (is_overdue) return answer(not_ended(*shown.view, auctions_.digests().skills()));
    // The search for deadlocks has to see a wait that may lead into the queue of an order key.
    const bool is_ordered = info.offer && !info.offer->order_key.empty();
    if (watch.waiter && is_ordered && !std::exchange(watch.is_listed, true)) {
        const auction::Wait wait{.name = info.skill,
                                 .kind = TaskStepKind::offer,
                                 .task = shown.task,
                                 .since_ms = wall_ms(turn.now.wall)};
        workers_.set_waits(*watch.waiter, shown.call, {wait}, now);
        deadlocks_.add(shown.call, *watch.waiter, wait, now);
    }
    if (!watch.awaits_end) {
        watch.awaits_end =
            tasks_.wait(shown.call, shown.task, turn.now, turn.out) == auction::AskVerdict::asked;
    }
    watch.pause = std::clamp(2 * watch.pause, shortest_poll, longest_poll);
    if (Bytes part = changing_part(info); watch.streams && part != watch.last_sent) {
        turn.out.stream(shown.call, Ok{info});
        watch.last_sent = std::move(part);
        watch.pause = shortest_poll;
    }
    if (watch.streams || !watch.awaits_end) polls_.bring_forward(shown.call, now + watch.pause);
    if (watch.until) polls_.bring_forward(shown.call, *watch.until);
}

}  // namespace starling::node
