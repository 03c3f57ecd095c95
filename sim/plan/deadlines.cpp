#include "sim/plan/deadlines.hpp"

#include "sim/clients/pace.hpp"

#include <algorithm>

namespace starling::sim {

using namespace std::chrono_literals;

Duration longest_way(const Plan& plan) {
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

}  // namespace starling::sim
