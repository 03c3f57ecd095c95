#include "sim/plan/deadlines.hpp"

#include "sim/clients/pace.hpp"
#include "sim/world/identities.hpp"

#include <algorithm>
#include <functional>
#include <vector>

namespace starling::sim {

using namespace std::chrono_literals;

namespace {

Duration longest_hop(const Plan& plan) {
    const NetworkModel& network = plan.network;
    if (!network.regions.matrix) return network.latency_min + network.latency_spread;
    Duration longest{};
    for (std::uint32_t from = 0; from < plan.nodes; ++from) {
        for (std::uint32_t to = 0; to < plan.nodes; ++to) {
            if (from != to) longest = std::max(longest, network.regions.latency(from, to));
        }
    }
    return longest + network.latency_spread;
}

}  // namespace

Duration longest_way(const Plan& plan) {
    if (plan.graph.shape == GraphShape::full) return longest_hop(plan);
    if (plan.graph.moves()) return longest_hop(plan) * (plan.nodes - 1);
    return longest_hop(plan) * Graph(plan.graph, plan.nodes, plan.seed).hops_across();
}

// Eight round trips and a margin, because the node may have to dial its peers first.
Duration last_timeout(const Plan& plan) {
    return 400ms + 16 * (longest_way(plan) + plan.network.jitter_mean);
}

Duration survey_time(const Plan& plan) {
    return plan.duration - 100ms - last_timeout(plan);
}

Duration handled_within(const Plan& plan) {
    // A voter is replaced, and a subject with a backlog commits about ten times in sequence.
    constexpr int hops_to_catch_up = 64;
    return LoadSetup().handled_within + hops_to_catch_up * longest_way(plan);
}

// The retries share one partition, which commits about one event a hop. Far from the voters, their
// backlog of 240 would outlast handled_within(), so `events` does not add to it there.
std::uint32_t retry_rate(const Plan& plan) {
    const Duration way = longest_way(plan);
    const bool drains = 240 * (way + plan.disk.sync_min + plan.disk.sync_mean) <= 8s + 32 * way;
    return plan.load.records / 2 + (drains ? plan.load.events / 4 : 0);
}

// Voters look after their tasks every 12.5 s, and wait for up to 4 s before they adopt one.
Duration resumed_within(const Plan& plan) {
    return 17s + 16 * longest_way(plan);
}

Duration progress_within(const Plan& plan) {
    return plan.load.progress_within + 32 * longest_way(plan);
}

std::size_t fewest_voters(const Plan& plan) {
    std::int64_t fewest = voters_among(plan.nodes);
    for (const Fault& fault : plan.faults) {
        if (fault.kind == FaultKind::voters) fewest = std::min(fewest, fault.amount);
    }
    return static_cast<std::size_t>(fewest);
}

Duration wall_clock_error(const Plan& plan, std::size_t hosts) {
    std::vector<Duration> offsets(plan.nodes);
    std::vector<Duration> ahead(plan.nodes);
    std::vector<Duration> behind(plan.nodes);
    for (const Fault& fault : plan.faults) {
        Duration& offset = offsets[fault.host];
        if (fault.kind == FaultKind::step_clock) offset += Duration{fault.amount};
        if (fault.kind == FaultKind::freeze) offset -= fault.lasts;
        if (fault.kind == FaultKind::drift)
            offset += Duration{fault.amount} * (fault.lasts / 1s + 1);
        ahead[fault.host] = std::max(ahead[fault.host], offset);
        behind[fault.host] = std::max(behind[fault.host], -offset);
    }
    std::ranges::sort(ahead, std::greater{});
    std::ranges::sort(behind, std::greater{});
    return hosts > plan.nodes ? Duration{} : ahead[hosts - 1] + behind[hosts - 1];
}

}  // namespace starling::sim
