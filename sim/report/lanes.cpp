#include "sim/report/lanes.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace starling::sim {

std::vector<std::uint32_t> struck_hosts(const Fault& fault, std::uint32_t nodes) {
    if (row_of(fault.kind).target == Target::host) return {fault.host};
    std::vector<std::uint32_t> hosts;
    for (const auto* side : {&fault.left, &fault.right}) {
        if (2 * side->size() <= nodes) hosts.insert(hosts.end(), side->begin(), side->end());
    }
    return hosts;
}

NodeLanes::NodeLanes(const Story& story, bool grows) : nodes_(story.nodes) {
    std::set<std::uint32_t> chosen;
    // One partition can strike hundreds of nodes, so the faults of single nodes come first.
    for (const Target target : {Target::host, Target::sides}) {
        for (const Strike& strike : story.strikes) {
            if (row_of(strike.fault.kind).target != target) continue;
            for (const std::uint32_t host : struck_hosts(strike.fault, nodes_)) {
                if (grows || chosen.size() < usual_max) chosen.insert(host);
                if (!chosen.contains(host)) has_all_faults_ = false;
            }
        }
    }
    for (std::uint32_t host = 0; host < nodes_ && chosen.size() < usual_max; ++host) {
        chosen.insert(host);
    }
    hosts_.assign(chosen.begin(), chosen.end());
}

bool NodeLanes::has(std::uint32_t host) const {
    return std::ranges::binary_search(hosts_, host);
}

std::size_t NodeLanes::lane_of(std::uint32_t host) const {
    return static_cast<std::size_t>(std::ranges::lower_bound(hosts_, host) - hosts_.begin());
}

std::string NodeLanes::omissions() const {
    if (hosts_.size() == nodes_) return {};
    return fmt::format(" It shows {} of the {} nodes{}.", hosts_.size(), nodes_,
                       has_all_faults_ ? ", including all with a fault" : "");
}

}  // namespace starling::sim
