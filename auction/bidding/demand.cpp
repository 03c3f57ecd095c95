#include "auction/bidding/demand.hpp"

#include "auction/messages/encoding.hpp"
#include "base/limits.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

constexpr Duration demand_pause = std::chrono::milliseconds{20};
constexpr Duration demand_pause_per_member = std::chrono::milliseconds{2};
constexpr Duration withdrawal_pause = std::chrono::milliseconds{2};
constexpr int claim_repetitions_missed = 3;

// The highest of these priorities below `bound`.
std::optional<std::size_t> highest_below(const Claims::Priorities& priorities, std::size_t bound) {
    while (bound > 0) {
        if (priorities.test(--bound)) return bound;
    }
    return std::nullopt;
}

}  // namespace

void TasksWaiting::encode(Writer& out) const {
    write_fields(out, skill, needs);
}

bool TasksWaiting::decode(Reader& in, TasksWaiting& message) {
    message.skill = take_text(in, limits::name_bytes);
    take_list(in, message.needs, needs_max);
    for (const WorkerNeed& need : message.needs) {
        if (need.urgency.priority > priority_max || need.require.size() > limits::require_bytes)
            in.fail();
    }
    return in.ok();
}

// ------------------------------------------------------------------------------------------ demand

void Demand::on_change(bool has_waiting, BootTime now) {
    if (!has_waiting && sent_.empty()) return;
    const auto members = static_cast<Duration::rep>(members_.count());
    if (!add_at_) add_at_ = now + std::max(demand_pause, demand_pause_per_member * members);
    send_at_ = earlier(send_at_, sent_.empty() ? *add_at_ : now + withdrawal_pause);
}

void Demand::send(NeedsBySkill needs, BootTime now, Effects& out) {
    const bool repeats = now >= repeat_at_;
    if (repeats) repeat_at_ = now + timing_.idle_look;
    if (add_at_ && now >= *add_at_) add_at_.reset();
    for (auto& [skill, own] : needs) {
        const auto before = sent_.find(skill);
        std::erase_if(own, [&](const WorkerNeed& need) {
            return add_at_ &&
                   (before == sent_.end() || std::ranges::count(before->second, need) == 0);
        });
    }
    std::erase_if(needs, [&](const auto& each) {
        return each.second.empty() || !digests_.anybody(each.first);
    });
    for (auto& [skill, own] : needs) {
        std::ranges::stable_sort(own, std::greater<>(),
                                 [](const WorkerNeed& need) { return need.urgency.priority; });
        own.resize(std::min(own.size(), TasksWaiting::needs_max));
        const auto before = sent_.extract(skill);
        if (!repeats && before && before.mapped() == own) continue;
        out.send_all(digests_.able_nodes(skill), TasksWaiting{skill, own});
    }
    for (const auto& [skill, ended] : sent_) {
        out.send_all(digests_.able_nodes(skill), TasksWaiting{skill, {}});
    }
    sent_ = std::move(needs);
    send_at_ = sent_.empty() ? add_at_ : earlier(add_at_, repeat_at_);
}

// ------------------------------------------------------------------------------------------ claims

void Claims::on_waiting(const NodeId& from, const TasksWaiting& message, BootTime now) {
    if (now >= sweep_at_) {
        sweep_at_ = now + timing_.idle_look;
        any_ = {};
        for (auto& [skill, claims] : claims_) {
            std::erase_if(claims, [&](const auto& each) { return each.second.until <= now; });
            for (const auto& [node, claim] : claims) {
                for (const auto& [requirement, urgency] : claim.needs) any_.add(urgency);
            }
        }
        std::erase_if(claims_, [](const auto& each) { return each.second.empty(); });
    }
    if (!roster_.has(message.skill)) return;
    Claim& claim = claims_[message.skill][from];
    claim = {now + claim_repetitions_missed * timing_.idle_look, {}};
    for (const WorkerNeed& need : message.needs) {
        claim.needs.emplace_back(Requirement(need.require, members_.self()), need.urgency);
        any_.add(need.urgency);
    }
}

std::vector<std::pair<std::string, std::uint8_t>> Claims::own(BootTime now) const {
    std::vector<std::pair<std::string, std::uint8_t>> found;
    for (const auto& [skill, claims] : claims_) {
        const auto claim = claims.find(members_.self());
        if (claim == claims.end() || claim->second.until <= now) continue;
        for (const auto& [requirement, urgency] : claim->second.needs) {
            if (!urgency.is_quoted) found.emplace_back(skill, urgency.priority);
        }
    }
    return found;
}

Claims::Claimed Claims::claimed(const Slot& slot, BootTime now) const {
    Claimed found;
    for (const std::string& skill : slot.skills) {
        const auto claims = claims_.find(skill);
        if (claims == claims_.end()) continue;
        const Profile& profile = roster_.find(skill, slot.agent)->profile;
        for (const auto& [node, claim] : claims->second) {
            if (claim.until <= now || !members_.is_alive(node)) continue;
            for (const auto& [requirement, urgency] : claim.needs) {
                if (!found.has(urgency) && !requirement.unmet_before_bid(profile))
                    found.add(urgency);
            }
        }
    }
    return found;
}

bool Claims::may_prefer_other(Urgency task) const {
    return is_share_due() || (any_.all() >> (task.priority + 1U)).any() ||
           any_.has({task.priority, !task.is_quoted});
}

bool Claims::prefers_other(Urgency task, const Slot& slot, BootTime now) const {
    const Claimed found = claimed(slot, now);
    const auto top = highest_below(found.all(), priority_max + 1U);
    if (!top) return false;
    // The lower priorities get the shares in turn.
    auto lower = highest_below(found.all(), std::min(*top, shared_with_));
    if (!lower) lower = highest_below(found.all(), *top);
    const bool is_passed = is_share_due() && lower ? task.priority != *lower : task.priority < *top;
    const bool yields =
        slot.was_quoted == task.is_quoted && found.has({task.priority, !task.is_quoted});
    return is_passed || yields;  // I3
}

// I2
void Claims::on_start(std::uint8_t priority, const Slot& slot, BootTime now) {
    if (is_share_due()) {
        passed_ = 0;
        shared_with_ = priority;
    } else if (highest_below(any_.all(), priority) &&
               highest_below(claimed(slot, now).all(), priority)) {
        ++passed_;
    }
}

}  // namespace starling::auction
