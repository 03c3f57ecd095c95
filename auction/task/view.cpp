#include "auction/task/view.hpp"

#include "auction/messages/encoding.hpp"
#include "base/limits.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

namespace starling::auction {
namespace {

void count_attempts(TaskView& view) {
    const auto refused = std::ranges::count_if(view.attempts, &Attempt::refused);
    view.executions = std::max(view.executions, runs_in(view.attempts));
    view.refused = std::max(view.refused, static_cast<std::uint32_t>(refused));
}

auto weight(const TaskView& view) {
    return std::make_tuple(view.epoch.life(), is_final(view.state), view.generation, view.epoch,
                           view.source, view.state == TaskState::waiting,
                           view.state == TaskState::running);
}

WaitReason reason_of_wait(const Wait& wait) {
    if (wait.owned == Owned::lock) return WaitReason::lock;
    if (wait.owned == Owned::reservation) return WaitReason::reservation;
    if (wait.owned == Owned::vote) return WaitReason::vote;
    if (wait.owned == Owned::order) return WaitReason::order;
    const TaskStepKind kind = wait.kind;
    if (kind == TaskStepKind::sleep) return WaitReason::sleep;
    if (kind == TaskStepKind::event) return WaitReason::event;
    if (kind == TaskStepKind::human) return WaitReason::human;
    if (kind == TaskStepKind::dependency) return WaitReason::dependency;
    return kind == TaskStepKind::check ? WaitReason::check : WaitReason::subtask;
}

}  // namespace

bool is_final(TaskState state) {
    return state == TaskState::done || state == TaskState::dead || state == TaskState::cancelled;
}

TaskState state_of(const Outcome& outcome) {
    switch (outcome.ending) {
        case Ending::done:
            return TaskState::done;
        case Ending::dead:
            return outcome.is_shelved ? TaskState::cancelled : TaskState::dead;
        case Ending::cancelled:
            return TaskState::cancelled;
    }
    return TaskState::dead;
}

std::string_view name_of(WaitReason reason) {
    switch (reason) {
        case WaitReason::none:
            return "none";
        case WaitReason::recording:
            return "recording";
        case WaitReason::no_agent:
            return "no_agent";
        case WaitReason::no_worker:
            return "no_worker";
        case WaitReason::all_declined:
            return "all_declined";
        case WaitReason::backoff:
            return "backoff";
        case WaitReason::no_majority:
            return "no_majority";
        case WaitReason::settling:
            return "settling";
        case WaitReason::no_match:
            return "no_match";
        case WaitReason::no_bid:
            return "no_bid";
        case WaitReason::max_running:
            return "max_running";
        case WaitReason::rate:
            return "rate";
        case WaitReason::paused:
            return "paused";
        case WaitReason::sleep:
            return "sleep";
        case WaitReason::event:
            return "event";
        case WaitReason::human:
            return "human";
        case WaitReason::subtask:
            return "subtask";
        case WaitReason::dependency:
            return "dependency";
        case WaitReason::check:
            return "check";
        case WaitReason::lock:
            return "lock";
        case WaitReason::reservation:
            return "reservation";
        case WaitReason::order:
            return "order";
        case WaitReason::vote:
            return "vote";
        case WaitReason::diverged:
            return "diverged";
    }
    return "unknown";
}

void TaskView::encode(Writer& out) const {
    const bool has_steps =
        is_stuck || !after.empty() || !waits.empty() || log != LogTip{} || is_shelved;
    const bool has_worker = !worker.empty() || !bids.empty() || has_steps;
    const bool more =
        has_worker || !agent.empty() || !trace.empty() || deadline_left != Duration{0} || dropped;
    out.list((more ? 24U : 20U) + (has_worker ? 2U : 0U) + (has_steps ? 1U : 0U) +
             (is_shelved ? 1U : 0U));
    out.id(id);
    out.text(skill);
    out.text(key);
    put_enum(out, state);
    put_enum(out, reason);
    put_enum(out, source);
    out.id(announcer);
    out.uint(offered_ms);
    out.uint(finished_ms);
    out.uint(priority);
    out.uint(generation);
    epoch.encode(out);
    out.id(winner);
    out.uint(permille);
    out.uint(executions);
    out.uint(refused);
    out.text(text);
    put_nodes(out, custodians);
    put_list(out, attempts);
    out.bytes(result);
    if (!more) return;
    out.text(agent);
    out.text(trace);
    out.duration(deadline_left);
    out.boolean(dropped);
    if (!has_worker) return;
    out.text(worker);
    out.bytes(bids);
    if (has_steps) write_fields(out, is_stuck, after, waits, log);
    if (is_shelved) out.boolean(is_shelved);
}

bool TaskView::decode(Reader& in, TaskView& view) {
    view.id = in.id<TaskId>();
    view.skill = take_text(in, limits::name_bytes);
    view.key = take_text(in, limits::name_bytes);
    view.state = take_enum<TaskState>(in, 7);
    view.reason = take_enum<WaitReason>(in, 24);
    view.source = take_enum<Source>(in, 2);
    view.announcer = in.id<NodeId>();
    view.offered_ms = in.uint();
    view.finished_ms = in.uint();
    view.priority = static_cast<std::uint8_t>(in.uint(9));
    view.generation = static_cast<std::uint32_t>(in.uint(limits::task_rounds));
    take(in, view.epoch);
    view.winner = in.id<NodeId>();
    view.permille = static_cast<std::uint32_t>(in.uint(1000));
    view.executions = static_cast<std::uint32_t>(in.uint(limits::task_rounds));
    view.refused = static_cast<std::uint32_t>(in.uint(limits::task_rounds));
    view.text = take_text(in, limits::name_bytes);
    take_nodes(in, view.custodians, limits::voters);
    take_list(in, view.attempts, limits::attempts_kept);
    view.result = take_bytes(in, limits::result_bytes);
    if (in.remaining() > 0) {
        view.agent = take_text(in, limits::name_bytes);
        view.trace = take_text(in, limits::name_bytes);
        view.deadline_left = in.duration();
        view.dropped = in.boolean();
    }
    if (in.remaining() > 0) {
        view.worker = take_text(in, limits::name_bytes);
        view.bids = take_bytes(in, limits::bid_table_bytes);
    }
    if (in.remaining() > 0) {
        Reader steps = in.list();
        view.is_stuck = steps.boolean();
        take_list(steps, view.after, limits::task_predecessors);
        take_list(steps, view.waits, limits::waits_shown);
        read_field(steps, view.log);
    }
    if (in.remaining() > 0) view.is_shelved = in.boolean();
    return in.ok();
}

bool is_blocked(std::span<const Wait> waits) {
    return std::ranges::any_of(waits, [](const Wait& wait) {
        return wait.owned == Owned::lock || wait.owned == Owned::reservation;
    });
}

TaskView view_of(const Record& record, const Epoch& epoch, const Attempts& attempts) {
    TaskView view;
    view.id = record.id;
    view.skill = record.spec.skill;
    view.key = record.spec.key;
    if (record.spec.local_key) view.local_key = *record.spec.local_key;
    view.state = TaskState::open;
    view.announcer = record.announcer;
    view.offered_ms = record.offered_ms;
    view.priority = record.spec.priority;
    view.agent = record.spec.agent;
    view.trace = record.spec.trace;
    view.generation = record.home.generation;
    view.epoch = epoch;
    view.custodians = record.custodians;
    view.attempts = attempts;
    view.after = record.spec.after;
    count_attempts(view);
    return view;
}

void show_suspended(TaskView& view, const LogHead& head) {
    view.state = TaskState::waiting;
    view.reason = reason_of_wait(head.waits.front());
    add_shown(view.waits, head.waits);
    if (is_blocked(head.waits)) view.blocked_ms = head.written_ms;
}

void show_outcome(TaskView& view, const Outcome& outcome) {
    view.state = state_of(outcome);
    view.reason = WaitReason::none;
    view.winner = outcome.ending == Ending::done ? outcome.executor : NodeId{};
    view.worker = outcome.worker;
    view.text = outcome.reason;
    view.result = outcome.result;
    view.deadline_left = {};
    view.is_stuck = false;
    view.blocked_ms = 0;
    view.waits.clear();
    view.dropped = outcome.dropped;
    view.is_shelved = outcome.is_shelved;
}

Outcome outcome_of(const TaskView& view) {
    Outcome outcome;
    outcome.ending = view.state == TaskState::done   ? Ending::done
                     : view.state == TaskState::dead ? Ending::dead
                                                     : Ending::cancelled;
    if (view.is_shelved) outcome.ending = Ending::dead;
    outcome.is_shelved = view.is_shelved;
    outcome.result = view.result;
    outcome.reason = view.text;
    outcome.executor = view.winner;
    outcome.worker = view.worker;
    outcome.origin = view.epoch;
    for (const Attempt& attempt : view.attempts) {
        if (attempt.end == AttemptEnd::done) outcome.origin = attempt.epoch;
    }
    return outcome;
}

void merge(TaskView& into, TaskView other) {
    Attempts attempts = into.attempts;
    merge(attempts, other.attempts);
    const auto executions = std::max(into.executions, other.executions);
    const auto refused = std::max(into.refused, other.refused);
    if (weight(into) < weight(other)) std::swap(into, other);
    if (into.epoch.life() == other.epoch.life()) into.log = std::max(into.log, other.log);
    if (into.waits.empty() && weight(into) == weight(other)) into.waits = std::move(other.waits);
    // One custodian may keep the result for longer than another.
    if (into.result.empty() && into.state == other.state) into.result = std::move(other.result);
    into.attempts = std::move(attempts);
    into.executions = executions;
    into.refused = refused;
    count_attempts(into);
}

void shorten_for_listing(TaskView& view) {
    if (view.key.empty()) view.key = std::exchange(view.local_key, {});
    view.attempts.clear();
    view.result.clear();
    view.bids.clear();
    view.waits.clear();
}

bool passes(const TaskView& view, ListFilter filter) {
    switch (filter) {
        case ListFilter::all:
            return true;
        case ListFilter::unfinished:
            return !is_final(view.state);
        case ListFilter::dead:
            return view.state == TaskState::dead && !view.dropped;
    }
    return false;
}

}  // namespace starling::auction
