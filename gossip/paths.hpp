// The facts that membership and the node's router exchange (docs/internals/design/routes.md).
//
// Values: thread safe to read.
#pragma once

#include "base/ids.hpp"
#include "base/moment.hpp"

#include <algorithm>
#include <cstdint>
#include <vector>

namespace starling::gossip {

// The map has a path to this member, so a neighbour of it has just heard it.
struct MappedPath {
    NodeId member;
    std::uint32_t hops = 0;
    Duration round_trip{};

    friend bool operator==(const MappedPath&, const MappedPath&) = default;
};

struct Paths {
    bool has_map = false;
    std::vector<NodeId> hops{};        // with a map: the peers of direct links, ascending
    std::vector<MappedPath> mapped{};  // with a map: ascending by member
    Duration farthest{};               // the longest round trip of a path or a detour
    Duration grace{};  // the router seeks paths, so a silent suspect has this much more time

    [[nodiscard]] const MappedPath* find(const NodeId& member) const {
        const auto found = std::ranges::lower_bound(mapped, member, {}, &MappedPath::member);
        return found != mapped.end() && found->member == member ? &*found : nullptr;
    }

    friend bool operator==(const Paths&, const Paths&) = default;
};

// A subject that has not responded to a ping in time.
struct Overdue {
    NodeId subject;
    Duration waited{};
    Duration round_trip{};  // zero: it is not known
};

}  // namespace starling::gossip
