// Which nodes get a lane in a chart. A large mesh shows those with a fault, then its first ones.
//
// Values: thread safe to read.
#pragma once

#include "sim/report/chronicle.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace starling::sim {

// Of a fault between sides, a side with more than half of the nodes is the rest of the mesh.
[[nodiscard]] std::vector<std::uint32_t> struck_hosts(const Fault& fault, std::uint32_t nodes);

class NodeLanes {
public:
    static constexpr std::size_t usual_max = 64;

    // More than usual_max only if more nodes had a fault.
    [[nodiscard]] static NodeLanes with_all_faults(const Story& story) { return {story, true}; }

    [[nodiscard]] static NodeLanes bounded(const Story& story) { return {story, false}; }

    [[nodiscard]] const std::vector<std::uint32_t>& hosts() const { return hosts_; }  // ascending

    [[nodiscard]] bool has(std::uint32_t host) const;
    [[nodiscard]] std::size_t lane_of(std::uint32_t host) const;  // REQUIRES: has(host).

    // A sentence to append to the chart's description; empty if every node has a lane.
    [[nodiscard]] std::string omissions() const;

private:
    NodeLanes(const Story& story, bool grows);

    std::uint32_t nodes_;
    std::vector<std::uint32_t> hosts_;
    bool has_all_faults_ = true;
};

}  // namespace starling::sim
