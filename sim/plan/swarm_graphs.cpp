#include "sim/plan/swarm_graphs.hpp"

#include "sim/plan/deadlines.hpp"
#include "sim/plan/swarm_author.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

constexpr std::uint64_t graph_purpose = 0x6772;

GraphModel any_graph(const Plan& plan, Rng& rng) {
    GraphModel graph;
    // Half of them are random ones.
    const std::uint64_t shape = rng.between(1, 12);
    graph.shape = std::min(static_cast<GraphShape>(shape), GraphShape::random);
    graph.from = rng.between(Duration{std::chrono::seconds{3}}, plan.healed_at / 4);
    const auto between = [&](std::uint64_t low, std::uint64_t high) {
        return static_cast<std::uint32_t>(rng.between(low, high));
    };
    if (graph.uses("gateways")) graph.gateways = between(1, 2);
    if (graph.uses("degree")) graph.degree = between(1, 4);
    if (graph.uses("range")) graph.range = between(30, 60) * 10'000;
    if (graph.uses("speed") && rng.chance(1, 2)) graph.speed = between(2, 10) * 1000;
    return graph;
}

// The loads were chosen for the plan's longest way, so the hops of the graph share that way.
void add_graph(Plan& plan, Rng& rng) {
    NetworkModel& network = plan.network;
    const Duration way = longest_way(plan);
    plan.graph = any_graph(plan, rng);
    network.regions = {};
    network.latency_min = way - network.latency_spread;
    const auto hops = longest_way(plan) / std::max(way, Duration{1});
    for (Duration* each : {&network.latency_min, &network.latency_spread, &network.jitter_mean})
        *each /= std::max<std::int64_t>(hops, 1);
}

void narrow_a_link(Plan& plan, Rng& rng) {
    Author author(plan, 0);
    const Hosts hosts = author.all_hosts(rng);
    const auto side = static_cast<std::ptrdiff_t>(rng.between(1, plan.nodes / 2));
    Fault fault;
    fault.kind = FaultKind::narrow;
    fault.left.assign(hosts.begin(), hosts.begin() + side);
    fault.right.assign(hosts.begin() + side, hosts.end());
    fault.amount = scaled(rng, 8, 1024) * 1024;
    const Duration at = author.any_time(rng);
    author.add(std::move(fault), at, rng.between(plan.healed_at / 8, plan.healed_at / 2));
    std::ranges::stable_sort(plan.faults, {}, &Fault::at);
}

}  // namespace

void shape_network(Plan& plan, Focus focus) {
    Rng rng = swarm_rng(plan.seed, graph_purpose);
    const bool has_graph = rng.chance(1, 3);
    const bool is_narrow = rng.chance(1, 2);
    // These plans need calm peers, a level below that of routes, or hosts that a graph can spare.
    const auto is_special = [](const Fault& fault) {
        return forgets(fault.kind) || is_part_of_upgrade(fault.kind) ||
               ends_membership(fault.kind) || fault.kind == FaultKind::recover ||
               fault.kind == FaultKind::retire;
    };
    const bool is_usual = focus == Focus::none && plan.network.guests == 0 &&
                          std::ranges::none_of(plan.faults, is_special);
    const bool fits = plan.nodes >= 3 && plan.nodes <= graph_nodes_max &&
                      plan.healed_at >= std::chrono::seconds{12};
    if (focus == Focus::graphs || (is_usual && has_graph && fits)) add_graph(plan, rng);
    // Those that join or move need a neighbour that knows where they are, and the final survey
    // needs links that stay.
    const bool finds_hosts = !newcomers_of(plan).empty() ||
                             std::ranges::any_of(plan.faults, changes_address, &Fault::kind);
    if (plan.graph.moves() || (plan.graph.shape != GraphShape::full && finds_hosts))
        plan.graph.until = plan.healed_at;
    if (is_usual && is_narrow && plan.load.progress == 0) narrow_a_link(plan, rng);
}

}  // namespace starling::sim
