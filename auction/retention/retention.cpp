#include "auction/retention/retention.hpp"

#include "base/mutant.hpp"

#include <algorithm>

namespace starling::auction {

void Retention::set_rules(RetentionRules rules) {
    rules_ = std::move(rules);
    if (due_) due_ = BootTime{};
}

Retention::Ticket Retention::add(const TaskId& task, const std::string& skill, BootTime ended) {
    const auto own = skills_.try_emplace(skill).first;
    own->second.emplace_hint(own->second.end(), ended, task);
    ++size_;
    due_ = earlier(due_, end_of_oldest(*own));
    return {own, ended};
}

void Retention::remove(const TaskId& task, const Ticket& ticket) {
    size_ -= ticket.skill->second.erase({ticket.ended, task});
    if (ticket.skill->second.empty()) skills_.erase(ticket.skill);
    if (skills_.empty()) due_.reset();
}

bool Retention::has_too_many() const {
    return size_ > STARLING_MUTANT(50, rules_.tasks, 0U);
}

Duration Retention::keep_of(const std::string& skill) const {
    const auto own = rules_.by_skill.find(skill);
    return own == rules_.by_skill.end() ? timing_.finished_for : own->second;
}

bool Retention::is_over(const std::optional<Ticket>& ticket, BootTime now) const {
    return !ticket || ticket->ended + keep_of(ticket->skill->first) <= now;
}

// I2
BootTime Retention::counted_from(BootTime ended, Duration keep) const {
    if (!held_from_) return ended;
    return std::max(ended, *held_from_ + std::min(keep, timing_.finished_for) - keep);
}

Duration Retention::age_of(const Ticket& ticket, BootTime now) const {
    return std::max(now - counted_from(ticket.ended, keep_of(ticket.skill->first)), Duration{});
}

BootTime Retention::end_of_oldest(const Skills::value_type& skill) const {
    const Duration keep = keep_of(skill.first);
    return counted_from(skill.second.begin()->first, keep) + keep;
}

std::optional<Retention::Due> Retention::first_due(BootTime now) {
    if (!rules_.are_known || keeps_all_ || skills_.empty()) return std::nullopt;  // I3
    if (due_ && now >= *due_) {
        const auto end_of = [this](const auto& skill) { return end_of_oldest(skill); };
        const auto& first = *std::ranges::min_element(skills_, {}, end_of);
        due_ = end_of(first);
        if (now >= *due_) return Due{first.second.begin()->second};
    }
    if (!has_too_many()) return std::nullopt;
    for (const auto& [skill, tasks] : skills_) {
        const auto& [ended, task] = *tasks.begin();
        if (ended + keep_of(skill) <= now) return Due{task};  // I4
    }
    const auto count_of = [](const auto& skill) { return skill.second.size(); };
    return Due{std::ranges::max_element(skills_, {}, count_of)->second.begin()->second, true};
}

std::optional<BootTime> Retention::next_deadline() const {
    if (!rules_.are_known || keeps_all_) return std::nullopt;
    return has_too_many() ? BootTime{} : due_;
}

}  // namespace starling::auction
