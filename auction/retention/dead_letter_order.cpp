#include "auction/retention/dead_letter_order.hpp"

#include <algorithm>
#include <utility>

namespace starling::auction {

void DeadLetterOrder::add(const TaskId& task, const std::string& skill) {
    letters_.push_back({task, counts_.try_emplace(skill).first});
    ++letters_.back().skill->second;
}

void DeadLetterOrder::uncount(const Letter& letter) {
    if (--letter.skill->second == 0) counts_.erase(letter.skill);
}

bool DeadLetterOrder::remove(const TaskId& task) {
    const auto found = std::ranges::find(letters_, task, &Letter::task);
    if (found == letters_.end()) return false;
    uncount(*found);
    letters_.erase(found);
    return true;
}

void DeadLetterOrder::remove_if(const std::function<bool(const TaskId&)>& is_gone) {
    std::erase_if(letters_, [&](const Letter& letter) {
        if (!is_gone(letter.task)) return false;
        uncount(letter);
        return true;
    });
}

void DeadLetterOrder::sort_by(const std::function<std::uint64_t(const TaskId&)>& ended_ms) {
    std::ranges::sort(letters_, {}, [&](const Letter& letter) {
        return std::pair(ended_ms(letter.task), letter.task);
    });
}

bool DeadLetterOrder::refuses(const std::string& skill, const DeadLetterPool& pool) const {
    if (pool.evicts || size() < pool.size) return false;
    const auto own = counts_.find(skill);
    return own != counts_.end() && own->second * counts_.size() >= pool.size;
}

std::optional<TaskId> DeadLetterOrder::next_evicted(
    const std::function<bool(const TaskId&)>& is_spared) const {
    const std::size_t most =
        std::ranges::max_element(counts_, {}, &Counts::value_type::second)->second;
    const auto oldest = std::ranges::find_if(letters_, [&](const Letter& each) {
        return each.skill->second == most && !is_spared(each.task);
    });
    return oldest == letters_.end() ? std::nullopt : std::optional(oldest->task);
}

void DeadLetterOrder::evict(const TaskId& task) {
    remove(task);
    ++evicted_;
}

}  // namespace starling::auction
