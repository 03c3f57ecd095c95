#include "auction/steps/closing_logs.hpp"

#include "auction/task/subtasks.hpp"
#include "base/rng.hpp"

#include <algorithm>
#include <utility>

namespace starling::auction {

void ClosingLogs::begin(ClosingRun run) {
    const TaskId task = run.award.task;
    run.writer.begin_closing();
    logs_.insert_or_assign(task, Closing{std::move(run)});
    timers_.set(task, BootTime{});
}

void ClosingLogs::seal(WorkerId worker) {
    for (auto& [task, closing] : logs_) {
        if (closing.run.worker != worker) continue;
        closing.run.worker.reset();
        if (!closing.run.writer.is_busy()) timers_.set(task, BootTime{});
    }
}

void ClosingLogs::forget(const TaskId& task) {
    if (logs_.erase(task) > 0) timers_.clear(task);
}

bool ClosingLogs::is_open(const Award& award) const {
    const auto found = logs_.find(award.task);
    return found != logs_.end() && found->second.run.award == award && found->second.run.worker;
}

std::optional<RunState> ClosingLogs::state_of(const Award& award) const {
    if (!is_open(award)) return std::nullopt;
    const ClosingRun& run = logs_.at(award.task).run;
    return RunState{&run.record, award.epoch, run.writer.confirmed(), run.log, run.payload_bytes};
}

void ClosingLogs::add(const Award& award, std::optional<LogEntry> entry, Spending spent) {
    if (!is_open(award)) return;
    Closing& closing = logs_.at(award.task);
    if (!closing.run.writer.has_pending()) timers_.set(award.task, BootTime{});
    closing.until.reset();
    spent.set_agent(closing.run.agent);
    closing.run.writer.add({.position = {},
                            .entry = std::move(entry),
                            .is_progress = false,
                            .spent = std::move(spent)});
}

std::vector<Award> ClosingLogs::open_awards() const {
    std::vector<Award> awards;
    for (const auto& [task, closing] : logs_) {
        if (closing.run.worker) awards.push_back(closing.run.award);
    }
    return awards;
}

bool ClosingLogs::is_writing_under(const TaskId& task) const {
    return std::ranges::any_of(logs_, [&](const auto& each) {
        const ClosingRun& run = each.second.run;
        return run.writer.is_busy() &&
               (each.first == task || std::ranges::count(lineage_of(run.record.spec), task) > 0);
    });
}

bool ClosingLogs::on_written(const NodeId& from, const LogWritten& message) {
    const auto found = logs_.find(message.task);
    if (found == logs_.end()) return false;
    LogWriter& writer = found->second.run.writer;
    if (!writer.concerns(from, message, members_)) return false;
    // Any other verdict may be about the same head as it was sent before the stop.
    if (message.verdict == LogVerdict::passed) {
        forget(message.task);
    } else if (message.verdict == LogVerdict::closed && writer.on_stored(from, members_)) {
        timers_.set(message.task, BootTime{});
    }
    return true;
}

void ClosingLogs::on_tick(Moment now, Effects& out) {
    while (const auto task = timers_.take_due(now.boot_time)) {
        auto& [run, until] = logs_.at(*task);
        if (!run.writer.is_busy()) {
            if (!run.worker) forget(*task);
            continue;
        }
        if (!until) until = now.boot_time + 2 * timing_.lease;
        if (now.boot_time >= *until) {
            forget(*task);
            continue;
        }
        // The voters may hear of the task's end a moment later than this node.
        const std::size_t repetitions = run.writer.send(members_, now, out);
        timers_.set(*task, now.boot_time +
                               doubled(timing_.widen_after, repetitions, timing_.renew_every()));
    }
}

}  // namespace starling::auction
