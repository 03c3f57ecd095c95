// Counts tasks by skill, and decides whether a pool of tasks has room for another one.
//
// Invariants:
//   I1  Beyond its size a pool has as much room again, for work that a batch must not shut out:
//       that of skills with few tasks, and subtasks, which the batch itself waits for.
//
// Not thread safe.
#pragma once

#include "auction/task/subtasks.hpp"

#include <cstddef>
#include <map>
#include <string>

namespace starling::auction {

struct TaskCount {
    std::size_t all = 0;
    std::size_t of_skill = 0;

    [[nodiscard]] TaskCount operator+(const TaskCount& other) const {
        return {all + other.all, of_skill + other.of_skill};
    }

    // I1
    [[nodiscard]] bool leaves_room(std::size_t size, const TaskSpec& spec) const {
        if (all < size) return true;
        return all < 2 * size && (of_skill < size / 10 || parent_of(spec).has_value());
    }
};

class OpenTasks {
public:
    using Counts = std::map<std::string, std::size_t>;
    using Ticket = Counts::iterator;

    [[nodiscard]] Ticket add(const std::string& skill) {
        ++size_;
        const auto ticket = counts_.try_emplace(skill).first;
        ++ticket->second;
        return ticket;
    }

    void remove(Ticket ticket) {
        --size_;
        if (--ticket->second == 0) counts_.erase(ticket);
    }

    [[nodiscard]] TaskCount count(const std::string& skill) const {
        const auto own = counts_.find(skill);
        return {size_, own == counts_.end() ? 0 : own->second};
    }

    [[nodiscard]] std::size_t size() const { return size_; }

    [[nodiscard]] const Counts& counts() const { return counts_; }

private:
    Counts counts_;
    std::size_t size_ = 0;
};

}  // namespace starling::auction
