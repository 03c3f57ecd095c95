#include "sim/plan/periods.hpp"

#include "sim/world/identities.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

bool makes_host_sick(FaultKind kind) {
    return kind == FaultKind::crash || kind == FaultKind::pause || kind == FaultKind::stall_disk;
}

bool all_reach_a_quorum(const FaultPeriod& period, std::uint32_t nodes) {
    const std::size_t tolerated = (voters_among(nodes) - 1) / 2;
    for (std::uint32_t host = 0; host < nodes; ++host) {
        if (period.sick.contains(host)) continue;
        const auto reached = std::ranges::count(period.components, period.components[host]);
        if (nodes - static_cast<std::size_t>(reached) > tolerated) return false;
    }
    return true;
}

FaultPeriod period_between(const Plan& plan, const Graph* graph, Duration from, Duration until) {
    FaultPeriod period{from, until};
    period.has_graph = graph != nullptr && plan.graph.from <= from && from < plan.graph.until;
    for (const Fault& fault : plan.faults) {
        if (fault.at > from) continue;
        if (!makes_host_sick(fault.kind) && fault.kind != FaultKind::cut) return period;
        if (fault.at + fault.lasts <= from) continue;
        if (makes_host_sick(fault.kind)) period.sick.insert(fault.host);
        for (const std::uint32_t left : fault.left) {
            for (const std::uint32_t right : fault.right) {
                period.broken.insert({{left, right}, {right, left}});
            }
        }
    }
    // Moving radios stay connected, but which of them a fault would part is not known here.
    const bool is_struck = !period.sick.empty() || !period.broken.empty();
    if (period.has_graph && plan.graph.moves() && is_struck) return period;
    period.components = components_of(plan.nodes, [&](std::uint32_t a, std::uint32_t b) {
        return !period.sick.contains(a) && !period.sick.contains(b) &&
               !period.broken.contains({a, b}) && (!period.has_graph || graph->has_link(a, b));
    });
    period.is_workable = all_reach_a_quorum(period, plan.nodes);
    return period;
}

}  // namespace

std::vector<FaultPeriod> fault_periods(const Plan& plan) {
    std::set<Duration> changes;
    for (const Fault& fault : plan.faults) {
        changes.insert({fault.at, std::min(fault.at + fault.lasts, plan.healed_at)});
    }
    std::optional<Graph> graph;
    if (plan.graph.shape != GraphShape::full) {
        graph.emplace(plan.graph, plan.nodes, plan.seed);
        changes.insert({std::min(plan.graph.from, plan.healed_at),
                        std::min(plan.graph.until, plan.healed_at)});
    }
    std::vector<FaultPeriod> periods;
    Duration from{};
    for (const Duration until : changes) {
        periods.push_back(
            period_between(plan, graph ? &*graph : nullptr, std::exchange(from, until), until));
    }
    return periods;
}

const FaultPeriod* period_that_owes(std::span<const FaultPeriod> periods, const WorkEnds& ends,
                                    Duration began, Duration bound) {
    for (const FaultPeriod& period : periods) {
        if (period.until <= began) continue;
        for (const auto& end : {ends.client, ends.worker}) {
            if (end && period.sick.contains(*end)) return nullptr;
        }
        if (!period.is_workable || !period.has_fault()) continue;
        const auto& components = period.components;
        if (ends.client && ends.worker && components[*ends.client] != components[*ends.worker])
            continue;
        if (std::max(began, period.from) + bound <= period.until) return &period;
    }
    return nullptr;
}

}  // namespace starling::sim
