#include "auction/demand.hpp"

#include "auction/encoding.hpp"
#include "base/limits.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

constexpr Duration demand_pause = std::chrono::milliseconds{20};
constexpr Duration demand_pause_per_member = std::chrono::milliseconds{2};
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
        if (need.priority > priority_max || need.require.size() > limits::require_bytes) in.fail();
    }
    return in.ok();
}

// ------------------------------------------------------------------------------------------ demand

void Demand::on_change(bool has_waiting, BootTime now) {
    if (!members_.has_level_14() || (!has_waiting && sent_.empty())) return;
    const auto members = static_cast<Duration::rep>(members_.count());
    send_at_ = earlier(send_at_, now + std::max(demand_pause, demand_pause_per_member * members));
}

void Demand::send(NeedsBySkill needs, BootTime now, Effects& out) {
    const bool repeats = now >= repeat_at_;
    if (repeats) repeat_at_ = now + timing_.idle_look;
    std::erase_if(needs, [&](const auto& each) { return !digests_.anybody(each.first); });
    for (auto& [skill, own] : needs) {
        std::ranges::stable_sort(own, std::greater<>(), &WorkerNeed::priority);
        own.resize(std::min(own.size(), TasksWaiting::needs_max));
        const auto before = sent_.extract(skill);
        if (!repeats && before && before.mapped() == own) continue;
        out.send_all(digests_.able_nodes(skill), TasksWaiting{skill, own});
    }
    for (const auto& [skill, ended] : sent_) {
        out.send_all(digests_.able_nodes(skill), TasksWaiting{skill, {}});
    }
    sent_ = std::move(needs);
    send_at_ = sent_.empty() ? std::nullopt : std::optional(repeat_at_);
}

// ------------------------------------------------------------------------------------------ claims

void Claims::on_waiting(const NodeId& from, const TasksWaiting& message, BootTime now) {
    if (now >= sweep_at_) {
        sweep_at_ = now + timing_.idle_look;
        any_.reset();
        for (auto& [skill, claims] : claims_) {
            std::erase_if(claims, [&](const auto& each) { return each.second.until <= now; });
            for (const auto& [node, claim] : claims) {
                for (const auto& [requirement, priority] : claim.needs) any_.set(priority);
            }
        }
        std::erase_if(claims_, [](const auto& each) { return each.second.empty(); });
    }
    if (!roster_.has(message.skill)) return;
    Claim& claim = claims_[message.skill][from];
    claim = {now + claim_repetitions_missed * timing_.idle_look, {}};
    for (const WorkerNeed& need : message.needs) {
        claim.needs.emplace_back(Requirement(need.require, members_.self()), need.priority);
        any_.set(need.priority);
    }
}

Claims::Priorities Claims::claimed(AgentId agent, const std::set<std::string>& skills,
                                   BootTime now) const {
    Priorities found;
    for (const std::string& skill : skills) {
        const auto claims = claims_.find(skill);
        if (claims == claims_.end()) continue;
        const Profile& profile = roster_.find(skill, agent)->profile;
        for (const auto& [node, claim] : claims->second) {
            if (claim.until <= now || !members_.is_alive(node)) continue;
            for (const auto& [requirement, priority] : claim.needs) {
                if (!found.test(priority) && !requirement.unmet_before_bid(profile))
                    found.set(priority);
            }
        }
    }
    return found;
}

bool Claims::prefers_other(std::uint8_t priority, AgentId agent,
                           const std::set<std::string>& skills, BootTime now) const {
    const Priorities found = claimed(agent, skills, now);
    const auto top = highest_below(found, found.size());
    if (!top) return false;
    // The lower priorities get the shares in turn.
    auto lower = highest_below(found, std::min(*top, shared_with_));
    if (!lower) lower = highest_below(found, *top);
    return is_share_due() && lower ? priority != *lower : priority < *top;
}

bool Claims::on_start(std::uint8_t priority, AgentId agent, const std::set<std::string>& skills,
                      BootTime now) {
    if (is_share_due()) {
        passed_ = 0;
        shared_with_ = priority;
        return true;
    }
    if (highest_below(any_, priority) && highest_below(claimed(agent, skills, now), priority))
        ++passed_;
    return false;
}

}  // namespace starling::auction
