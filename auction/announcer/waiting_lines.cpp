#include "auction/announcer/waiting_lines.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

constexpr std::size_t full_windows = 4;  // further lines share their room

}  // namespace

std::size_t WaitingLines::window_now() const {
    return std::clamp<std::size_t>(full_windows * window_ / lines_.size(), 1, window_);
}

// A task that returns, as after a failure or a wait, is usually the next one to run.
bool WaitingLines::is_full(Line line, BootTime offered) const {
    const Tasks& tasks = line->second;
    if (!tasks.stored.empty() && tasks.stored.begin()->first <= offered) return true;
    const bool returns = !tasks.present.empty() && offered < tasks.present.rbegin()->first;
    return tasks.present.size() + tasks.coming >= window_now() * (returns ? 2 : 1);
}

// I2
std::uint64_t WaitingLines::add_present(Line line, const Place& place) {
    const LineKey& key = line->first;
    Tasks& tasks = line->second;
    tasks.present.insert(place);
    if (key.tenant == 0) return 0;
    tasks.last_turn = std::max(tasks.last_turn, skills_[key.skill].turns[key.priority]) + 1;
    return tasks.last_turn;
}

void WaitingLines::remove_present(Line line, const Place& place) {
    line->second.present.erase(place);
    review(line);
}

void WaitingLines::add_stored(Line line, const Place& place) {
    line->second.stored.insert(place);
    review(line);
}

void WaitingLines::remove_stored(Line line, const Place& place) {
    line->second.stored.erase(place);
    review(line);
}

void WaitingLines::remove_coming(Line line) {
    --line->second.coming;
    review(line);
}

void WaitingLines::review(Line line) {
    Tasks& tasks = line->second;
    if (!tasks.stored.empty()) {
        if (tasks.is_short || tasks.present.size() + tasks.coming >= window_now()) return;
        tasks.is_short = has_news_ = true;
        return short_.push_back(line);
    }
    if (!tasks.present.empty() || tasks.coming > 0) return;
    if (tasks.is_short) std::erase(short_, line);
    const std::string skill = line->first.skill;
    lines_.erase(line);  // I3
    const auto other = lines_.lower_bound({skill});
    if (other == lines_.end() || other->first.skill != skill) skills_.erase(skill);
}

void WaitingLines::refill(const std::function<bool(const std::string& skill)>& may_load,
                          const std::function<void(const TaskId& task)>& load) {
    has_news_ = false;
    std::erase_if(short_, [&](Line line) {
        Tasks& tasks = line->second;
        while (!tasks.stored.empty() && tasks.present.size() + tasks.coming < window_now()) {
            if (!may_load(line->first.skill)) return false;
            load(TaskId{tasks.stored.begin()->second});
        }
        tasks.is_short = false;
        return true;
    });
}

// The lines of lower priorities get the shares in turn.
std::optional<TaskId> WaitingLines::on_award(const LineKey& key, std::uint64_t turn) {
    const auto first = lines_.lower_bound({key.skill});
    const bool passes_others = first->first.priority < key.priority;
    if (turn == 0 && !passes_others) return std::nullopt;
    Skill& skill = skills_[key.skill];
    skill.turns[key.priority] = std::max(skill.turns[key.priority], turn);
    if (!passes_others || ++skill.passed < awards_per_share - 1) return std::nullopt;
    skill.passed = 0;
    auto next = lines_.upper_bound(skill.shared_with);
    const bool is_lower = next != lines_.end() && next->first.skill == key.skill &&
                          next->first.priority < key.priority;
    if (!is_lower) next = first;
    skill.shared_with = next->first;
    if (next->second.present.empty()) return std::nullopt;
    return next->second.present.begin()->second;
}

void WaitingLines::check(Invariants& invariants) const {
    Counts listed;
    for (const Line& line : short_) ++listed[line->first];
    for (const auto& [key, tasks] : lines_) {
        const bool is_in_memory = !tasks.present.empty() || tasks.coming > 0;
        invariants.require(is_in_memory || !tasks.stored.empty(),
                           "WaitingLines: a line exists only while it has a task");
        invariants.require(is_in_memory || tasks.stored.empty() || tasks.is_short,
                           "WaitingLines: a line with only stored tasks waits for a refill");
        invariants.require(listed[key] == (tasks.is_short ? 1U : 0U),
                           "WaitingLines: exactly the short lines are listed, each once");
    }
    for (const auto& [skill, turns] : skills_) {
        const auto line = lines_.lower_bound({skill});
        invariants.require(line != lines_.end() && line->first.skill == skill,
                           "WaitingLines: only a skill with a line has turns");
    }
}

}  // namespace starling::auction
