#include "auction/announcer/concluded_tasks.hpp"

#include "auction/task/subtasks.hpp"
#include "base/limits.hpp"

#include <algorithm>

namespace starling::auction {

TaskView ConcludedTasks::Task::with_result() const {
    TaskView whole = view;
    whole.result = news.held.outcome.result;
    return whole;
}

void ConcludedTasks::add(const Work& work, const Outcome& outcome, TaskView view, BootTime now,
                         Effects& out) {
    const TaskId& task = work.record.id;
    for (const NodeId& node : work.record.custodians) {
        notes_[node].duties.push_back({task, work.epoch(), DutyNote::finished});
    }
    if (!notes_at_) notes_at_ = now + timing_.note_delay;
    // A client that sees the letter may try it again at once, anywhere.
    if (outcome.ending == Ending::dead || work.is_awaited) notes_at_ = now;
    if (tasks_.contains(task)) {
        std::erase_if(order_, [&](const auto& each) { return each.second == task; });
        erase(task);
    }
    const Task& ended = tasks_[task] = {
        std::move(view), {task, work.record.home, {work.epoch(), outcome}, true, work.attempts}};
    for (const auto& [node, request] : work.watchers) {
        out.send(node,
                 QueryAnswer{.request = request, .views = {ended.with_result()}, .record = {}});
    }
    result_bytes_ += outcome.result.size();
    order_.emplace_back(now, task);
    forget_old(now);
}

const ConcludedTasks::Task* ConcludedTasks::find(const TaskId& task) const {
    const auto found = tasks_.find(task);
    return found == tasks_.end() ? nullptr : &found->second;
}

void ConcludedTasks::on_tick(BootTime now, Effects& out) {
    if (notes_at_ && now >= *notes_at_) flush_notes(out);
    forget_old(now);
}

void ConcludedTasks::forget_old(BootTime now) {
    const Duration shown = timing_.note_delay + timing_.answer_within;
    while (!order_.empty()) {
        const auto& [since, task] = order_.front();
        const bool few = order_.size() <= limits::tasks_concluded &&
                         result_bytes_ <= limits::tasks_concluded_bytes;
        if (few && now < since + shown) return;
        erase(task);
        order_.pop_front();
    }
}

void ConcludedTasks::erase(const TaskId& task) {
    const auto known = tasks_.find(task);
    result_bytes_ -= known->second.news.held.outcome.result.size();
    tasks_.erase(known);
}

void ConcludedTasks::flush_notes(Effects& out) {
    notes_at_.reset();
    for (const auto& [node, note] : std::exchange(notes_, {})) {
        for (std::size_t at = 0; at < note.duties.size(); at += limits::list_entries) {
            const auto count = std::min(limits::list_entries, note.duties.size() - at);
            const auto first = note.duties.begin() + static_cast<std::ptrdiff_t>(at);
            out.send(node, Progress{{first, first + static_cast<std::ptrdiff_t>(count)}});
        }
    }
}

// Custodians may not have heard yet that the task is a dead letter.
std::uint32_t ConcludedTasks::life_after(const TaskId& ended) const {
    const auto known = tasks_.find(ended);
    if (known == tasks_.end() || parent_in(known->second.view.key)) return 0;
    const Outcome& outcome = known->second.news.held.outcome;
    return outcome.ending == Ending::dead ? outcome.origin.next_life() : 0;
}

}  // namespace starling::auction
