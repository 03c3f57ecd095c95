// How many tasks a coordinator runs, and whether it has room for another one.
//
// Invariants:
//   I1  Beyond limits::auctions_open there is as much room again, for work that a batch must not
//       shut out: that of skills with few tasks, and subtasks, which the batch itself waits for.
//   I2  Woken tasks have a limit of their own, and do not count here.
//
// Not thread safe.
#pragma once

#include "auction/subtasks.hpp"
#include "base/limits.hpp"

#include <cstddef>
#include <map>
#include <string>

namespace starling::auction {

class OpenTasks {
public:
    using Counts = std::map<std::string, std::size_t>;
    using Ticket = Counts::iterator;

    static constexpr std::size_t few = limits::auctions_open / 10;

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

    [[nodiscard]] bool has_room_for(const TaskSpec& spec) const {
        if (size_ < limits::auctions_open) return true;
        if (size_ >= 2 * limits::auctions_open) return false;
        const auto own = counts_.find(spec.skill);
        return own == counts_.end() || own->second < few || parent_of(spec).has_value();
    }

    [[nodiscard]] std::size_t size() const { return size_; }

    [[nodiscard]] const Counts& counts() const { return counts_; }

private:
    Counts counts_;
    std::size_t size_ = 0;
};

}  // namespace starling::auction
