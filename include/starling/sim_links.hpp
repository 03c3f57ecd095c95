// The links of a simulated mesh, which a scenario cuts, heals and narrows while it runs
// (World::every).
//
//     world.every(1s, [](const View& view, Links& links) {
//         distance(view, 0, 1) > radio_range ? links.cut(0, 1) : links.heal(0, 1);
//     });
//
// Nodes are numbered from 0. A node that does not exist ends the run with nodes_out_of_range.
// Links are valid while the step runs; not thread safe.
#pragma once

#include <cstdint>

namespace starling::sim {

class Steering;

inline namespace agents {

class Links {
public:
    explicit Links(Steering& steering) : steering_(steering) {}

    // Blocks all traffic between two nodes, in both directions, until heal() or the end of the run.
    // It does nothing if the link is already cut, or if both are the same node.
    void cut(std::uint32_t one, std::uint32_t other);

    // Ends such a cut, if there is one. The faults of the plan stay in force.
    void heal(std::uint32_t one, std::uint32_t other);

    // Limits the link to this rate in each direction, until the next call; 0 lifts the limit. A
    // narrow link is a property of the network, so `eventually` does not wait for its end.
    void narrow(std::uint32_t one, std::uint32_t other, std::uint32_t bytes_per_second);

private:
    Steering& steering_;
};

}  // namespace agents
}  // namespace starling::sim
