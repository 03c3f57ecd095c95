// `starling doctor` reports these findings about the paths between members.
//
// Invariants:
//   I1  Only a detour proves that a link is broken. With a map, a member can also have a path
//       through others because this node has not dialled it yet.
//   I2  A node or link is named only if the voters that now have paths would lose some of them.
//
// Pure functions, thread safe.
#pragma once

#include <starling/diagnosis.hpp>

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace starling::node {

struct ReachedMember {
    std::string label;
    bool is_voter = false;
    std::set<std::string> hops{};  // with a map: the ids at their other ends
    // The forwarders of its frames, by the id of their receiver.
    std::map<std::string, std::vector<std::string>> forwarders{};
};

// Without a map, two members have a link unless one of them reaches the other by a detour.
struct KnownPaths {
    std::string self{};
    // By id: the members with a path in the map, or else this node and those that responded.
    std::map<std::string, ReachedMember> members{};
    bool has_map = false;
    std::uint32_t voters_needed = 0;

    // Whether the map joins these two members, or else one of them has a detour to the other.
    [[nodiscard]] bool has_path_between(const std::string& one, const std::string& other) const;
};

// About a member that has not responded, although nothing points to a blocked connection.
[[nodiscard]] Finding unresponsive_finding(const std::string& id, const std::string& label,
                                           bool is_heard);

// It is empty for a mesh whose links are all direct.
[[nodiscard]] std::vector<Finding> path_findings(const KnownPaths& paths);

}  // namespace starling::node
