#include "node/services/gates/gate_service.hpp"

#include "base/hash.hpp"
#include "node/kit/service_type.hpp"
#include "node/policy/standing_rules.hpp"
#include "quorum/quorum.hpp"

#include <algorithm>
#include <span>
#include <utility>

namespace starling::node {

GateService::GateService(const Cores& cores)
    : gossip_(cores.gossip),
      quorum_(cores.quorum),
      rules_(cores.rules),
      permits_(cores.permits),
      boot_(cores.setup.boot),
      records_(cores, gatekeeper_prefix, is_record<GatekeeperRecord>,
               [this](const StrictRecord& replica, bool, const Turn&) {
                   const auto record = unpacked_record<GatekeeperRecord>(replica.value);
                   if (record) named_[record->skill] = {record->node, record->term};
               }),
      pauses_(cores),
      held_(cores) {}

void GateService::on(const NodeId& from, const PermitsWanted& wanted, const Turn& turn) {
    const SkillLimits* rules = rules_.policy().limits_of(wanted.skill);
    if (rules == nullptr) return;  // one of the two nodes has an older policy
    const Gatekeeper::Place place{gossip_, records_, boot_};
    const auto keeper = keepers_.try_emplace(wanted.skill, place, wanted.skill, *rules).first;
    keeper->second.on_wanted(from, wanted, turn.now.boot_time);
}

void GateService::on(const NodeId& /*from*/, const PermitsGiven& given, const Turn& turn) {
    if (given.boot == boot_) permits_.on_given(given, turn.now.boot_time);
}

void GateService::on_tick(const Turn& turn) {
    needs_tick_ = false;
    records_.on_tick(turn);
    pauses_.on_tick(turn);
    follow_policy(turn);
    for (const std::string& skill : pauses_.take_changed()) held_.on_skill_changed(skill, turn);
    held_.on_tick(turn);
    send_requests(turn);
    for (auto& [skill, keeper] : keepers_) {
        if (limited_.contains(skill)) keeper.on_tick(named_for(skill), turn);
    }
}

void GateService::follow_policy(const Turn& turn) {
    if (std::exchange(policy_version_, rules_.version()) == rules_.version()) return;
    const auto before = std::exchange(limited_, {});
    for (const auto& [skill, rules] : rules_.policy().skill_limits()) {
        if (!rules.limits_anything()) continue;
        limited_[skill] = {};
        const auto keeper = keepers_.find(skill);
        if (keeper != keepers_.end()) keeper->second.set_rules(rules);
        held_.on_skill_changed(skill, turn);
    }
    for (const auto& [skill, asked] : before) {
        if (limited_.contains(skill)) continue;
        held_.on_skill_changed(skill, turn);
        permits_.drop(skill);
        needs_tick_ = true;  // handlers that waited for a permit continue
    }
}

NamedGatekeeper GateService::named_for(const std::string& skill) const {
    const auto found = named_.find(skill);
    return found == named_.end() ? NamedGatekeeper{} : found->second;
}

// I2
std::vector<NodeId> GateService::gatekeepers_for(const std::string& skill) const {
    const NamedGatekeeper named = named_for(skill);
    if (named.term != 0 && gossip_.may_answer(named.node)) return {named.node};
    if (named.term != 0 && gossip_.is_alive(named.node)) {
        std::vector<NodeId> others;
        for (const NodeId& voter : quorum_.registers().voter_nodes()) {
            if (voter != gossip_.id() && gossip_.may_answer(voter)) others.push_back(voter);
        }
        return others;
    }
    std::vector<NodeId> best;
    std::uint64_t best_rank = 0;
    for (const NodeId& voter : quorum_.registers().voter_nodes()) {
        if (!gossip_.may_answer(voter)) continue;
        const auto rank = Hasher("starling/v1/gatekeeper").add(skill).add(voter.view()).finish64();
        if (!best.empty() && rank <= best_rank) continue;
        best = {voter};
        best_rank = rank;
    }
    return best;
}

void GateService::send_requests(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    for (const auto& [skill, requests] : permits_.take_due(now)) {
        const auto asked = limited_.find(skill);
        const std::vector<NodeId> to = gatekeepers_for(skill);
        if (asked == limited_.end() || to.empty()) continue;
        const NodeId before = std::exchange(asked->second, to.front());
        if (before != to.front() && !before.is_zero()) permits_.resend(skill);
        for (std::size_t at = 0; at < requests.size(); at += permits_per_frame) {
            const auto part =
                std::span(requests).subspan(at, std::min(permits_per_frame, requests.size() - at));
            turn.out.send_all(to, PermitsWanted{skill,
                                                boot_,
                                                ++sequence_,
                                                now.time_since_epoch().count(),
                                                {part.begin(), part.end()}});
        }
    }
}

std::optional<BootTime> GateService::next_deadline() const {
    if (needs_tick_) return BootTime{};
    auto next = earlier(records_.next_deadline(), pauses_.next_deadline());
    next = earlier(next, earlier(held_.next_deadline(), permits_.next_deadline()));
    for (const auto& [skill, keeper] : keepers_) {
        if (limited_.contains(skill)) next = earlier(next, keeper.next_deadline());
    }
    return next;
}

STARLING_REGISTER_SERVICE(GateService)

}  // namespace starling::node
