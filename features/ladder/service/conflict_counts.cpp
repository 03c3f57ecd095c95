#include "features/ladder/service/conflict_counts.hpp"

#include "node/kit/public_values.hpp"

#include <algorithm>
#include <string>

namespace starling::node {

ConflictCounts::ConflictCounts() {
    for (const std::string_view end :
         {"rule", "negotiation", "arbiter", "human", "manual", "superseded", "unresolved"}) {
        ends_[end] = 0;
    }
}

void ConflictCounts::on_change(const crdt::Change& change, const NodeId& self,
                               const Policy& policy) {
    if (change.type != crdt::Type::lww) return;
    if (change.cause == crdt::Cause::write) ++writes_;
    if (!change.contest || !change.after) return;
    const auto has_lost = [&](const crdt::Sibling& each) {
        return each.version.origin.node == self &&
               std::ranges::count(change.lost, each.value) > 0 &&
               detail::unpacked(each.value) != detail::unpacked(*change.after);
    };
    if (std::ranges::none_of(change.contest->siblings, has_lost)) return;
    crdt::View view = *change.contest;
    settle_conflict(view, {});
    if (!view.conflicted) return;  // the writes changed different fields
    ++losses_;
    const ConflictRule rule = policy.conflict_rule(change.key);
    view = *change.contest;
    settle_conflict(view, rule);
    if (!view.conflicted || rule.merge == Merge::latest) ++ends_["rule"];
}

void ConflictCounts::on_ended(const Escalation& escalation) {
    const bool is_resolved = escalation.state == EscalationState::resolved;
    ++ends_[is_resolved ? name_of(escalation.rung) : name_of(escalation.state)];
}

void ConflictCounts::measure(Metrics& metrics) const {
    metrics.counters.push_back({"shared_writes", writes_});
    metrics.counters.push_back({"shared_writes_conflicted", losses_});
    for (const auto& [end, count] : ends_) {
        metrics.counters.push_back({"conflicts_ended/" + std::string(end), count});
    }
}

}  // namespace starling::node
