// The dead letters of a custodian, the oldest first. A full pool refuses new tasks, or evicts
// letters if the policy says so.
//
// Invariants:
//   I1  The skill with the most dead letters loses its oldest one, so a failed batch cannot evict
//       those of other skills.
//   I2  A skill with less than an equal share of the pool is never refused.
//
// Not thread safe.
#pragma once

#include "base/ids.hpp"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>

namespace starling::auction {

struct DeadLetterPool {
    std::size_t size = SIZE_MAX;
    bool evicts = false;
};

class DeadLetterOrder {
public:
    using Counts = std::map<std::string, std::size_t>;

    void add(const TaskId& task, const std::string& skill);
    // Returns whether the task was a dead letter.
    bool remove(const TaskId& task);
    void remove_if(const std::function<bool(const TaskId&)>& is_gone);
    void sort_by(const std::function<std::uint64_t(const TaskId&)>& ended_ms);

    // I2. The pool is shared by the skills that have dead letters.
    [[nodiscard]] bool refuses(const std::string& skill, const DeadLetterPool& pool) const;

    // I1. Nothing: all letters of that skill are spared. REQUIRES: size() > 0.
    [[nodiscard]] std::optional<TaskId> next_evicted(
        const std::function<bool(const TaskId&)>& is_spared) const;
    void evict(const TaskId& task);

    [[nodiscard]] std::size_t size() const { return letters_.size(); }

    [[nodiscard]] const TaskId& operator[](std::size_t place) const { return letters_[place].task; }

    [[nodiscard]] const Counts& counts() const { return counts_; }

    [[nodiscard]] std::uint64_t evicted() const { return evicted_; }

private:
    struct Letter {
        TaskId task;
        Counts::iterator skill;
    };

    void uncount(const Letter& letter);

    std::deque<Letter> letters_;
    Counts counts_;
    std::uint64_t evicted_ = 0;
};

}  // namespace starling::auction
