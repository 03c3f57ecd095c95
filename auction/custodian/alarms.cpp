#include "auction/custodian/alarms.hpp"

#include "base/limits.hpp"
#include "base/mutant.hpp"

#include <algorithm>

namespace starling::auction {

void Alarms::add(const TaskId& task, const LogHead& head, BootTime now) {
    bool has_topics = false;
    for (const Wait& wait : head.waits) {
        if (wait.until_ms != 0) by_time_.emplace(wait.until_ms, task);
        for (const std::uint64_t topic : wait.topics()) {
            by_topic_.emplace(topic, task);
            has_topics = true;
        }
    }
    if (STARLING_MUTANT(487, has_topics, false)) look_at(task, now);  // I1
}

void Alarms::remove(const TaskId& task, const LogHead& head) {
    for (const Wait& wait : head.waits) {
        by_time_.erase({wait.until_ms, task});
        for (const std::uint64_t topic : wait.topics()) by_topic_.erase({topic, task});
    }
    for (Timers<TaskId>& due : due_) due.clear(task);
}

void Alarms::clear() {
    by_time_.clear();
    by_topic_.clear();
    due_ = {};
}

void Alarms::watch_end(const TaskId& task, bool is_watched) {
    if (is_watched) by_topic_.emplace(topic_of_task(task), task);
    if (!is_watched) by_topic_.erase({topic_of_task(task), task});
}

void Alarms::notify(std::uint64_t topic, BootTime now) {
    auto each = by_topic_.lower_bound({topic, TaskId{}});
    for (; each != by_topic_.end() && each->first == topic; ++each) look_at(each->second, now);
}

bool Alarms::is_awaited(std::uint64_t topic) const {
    const auto first = by_topic_.lower_bound({topic, TaskId{}});
    return first != by_topic_.end() && first->first == topic;
}

void Alarms::look_at(const TaskId& task, BootTime time) {
    int rank = 0;
    for (const NodeId& node : members_.custodians_of_key(task)) {
        if (node == members_.self()) break;
        if (members_.is_alive(node)) ++rank;
    }
    due_.at(rank == 0 ? 0 : 1).bring_forward(task, time + rank * timing_.adopt_step);
}

void Alarms::on_tick(Moment now) {
    ticked_ = now;
    for (std::size_t moved = 0; moved < limits::page_items && !by_time_.empty(); ++moved) {
        if (by_time_.begin()->first > wall_ms(now.wall)) return;
        look_at(by_time_.begin()->second, now.boot_time);
        by_time_.erase(by_time_.begin());
    }
}

std::optional<TaskId> Alarms::take_due(BootTime now) {
    const auto own = due_[0].take_due(now);
    return own ? own : due_[1].take_due(now);
}

std::optional<BootTime> Alarms::next_deadline(bool takes_due) const {
    const auto due = takes_due ? earlier(due_[0].next(), due_[1].next()) : std::nullopt;
    if (by_time_.empty()) return due;
    constexpr std::uint64_t farthest_ms = 3'600'000;
    const std::uint64_t first = by_time_.begin()->first;
    const std::uint64_t left = first - std::min(first, wall_ms(ticked_.wall));
    return earlier(due, ticked_.boot_time + std::chrono::milliseconds{std::min(left, farthest_ms)});
}

}  // namespace starling::auction
