// What the nodes that run tasks say of their ends, all of them at once.
//
//      task_accepted ──┐
//      task_rehomed  ──┴─> by task: the awards whose results were accepted
//
// Invariants:
//   one_award_accepted   of a task that never moved to other custodians at most one award's result
//                        is accepted, however often and wherever it was offered
//
// Not thread safe.
#pragma once

#include "sim/checks/check.hpp"

#include <cstdint>
#include <map>
#include <set>
#include <utility>

namespace starling::sim {

class TaskCheck final : public Check {
public:
    explicit TaskCheck(Findings& findings);

    void on_traced(std::uint32_t host, const TraceRecord& record, Duration now) override;
    void on_started(std::uint32_t host, Boot boot, Duration now) override;
    void on_fault(const Fault& fault, Phase phase, Duration now) override;
    [[nodiscard]] std::optional<Duration> next_time() const override;
    void on_time(Duration now) override;

    // To other custodians: those that it had may have decided, too.
    [[nodiscard]] bool has_moved(const TaskId& task) const {
        return moved_.contains(task.prefix());
    }

    // One disk alone held it when it was acknowledged, and that disk was lost or put back.
    [[nodiscard]] bool may_be_gone(const TaskId& task) const {
        return gone_.contains(task.prefix());
    }

    // The hosts whose node took the task and then restarted without having reported on it.
    [[nodiscard]] std::set<std::uint32_t> crashed_with(const TaskId& task) const;

private:
    using Award = std::pair<std::uint64_t, std::uint64_t>;  // round, who won it

    Findings& findings_;
    std::map<std::uint64_t, std::set<Award>> accepted_;
    std::set<std::uint64_t> moved_;
    std::map<std::uint64_t, std::uint32_t> alone_;  // tasks that their runner alone keeps
    std::set<std::uint64_t> gone_;
    std::map<std::uint32_t, std::set<std::uint64_t>> started_;  // by host, and not reported yet
    std::map<std::uint64_t, std::set<std::uint32_t>> crashed_;  // hosts, by task
};

}  // namespace starling::sim
