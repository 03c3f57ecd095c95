// Counts tasks across their replicas, so that a task that several nodes store counts once.
//
//   each node ──Tally: the ids while they are few, and a count for each group──> TallySum
//
// A group is the tasks that the same nodes should store. While no node has more than
// Tally::marks_max ids, the sum is the size of their union. Above that, each group counts as many
// tasks as its fullest replica has, which is a lower bound if all of its replicas missed some.
//
// Not thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/fields.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <vector>

namespace starling::auction {

struct PackedTally {
    Bytes marks{};   // 8 bytes each
    Bytes groups{};  // 4 bytes for the group, and 4 for its count
    bool lacks_marks = false;
    bool lacks_groups = false;

    STARLING_FIELDS(marks, groups, lacks_marks, lacks_groups)
};

class Tally {
public:
    static constexpr std::size_t marks_max = 1024;

    void add(std::uint64_t mark, std::uint32_t group);

    // Notes that there are further tasks, which neither the marks nor the groups cover.
    void omit_some() { omits_ = true; }

    // Notes that another tally may have some of these tasks, which only their marks would show.
    void doubt_groups() { doubts_groups_ = true; }

    // Packs at most `groups_left` groups, and subtracts their number from it.
    [[nodiscard]] PackedTally packed(std::size_t& groups_left) const;

private:
    std::vector<std::uint64_t> marks_;
    std::map<std::uint32_t, std::uint32_t> groups_;
    bool lacks_marks_ = false;
    bool omits_ = false;
    bool doubts_groups_ = false;
};

class TallySum {
public:
    void add(const PackedTally& tally);

    // Removes the tasks whose marks the other sum has.
    void remove(const TallySum& other);

    [[nodiscard]] std::uint64_t count() const;

    // False if groups are missing, or no second replica confirms the count of a group.
    [[nodiscard]] bool is_exact() const;

private:
    struct Group {
        std::uint32_t count = 0;
        std::uint32_t replicas = 0;
        std::uint32_t agreeing = 0;
    };

    std::set<std::uint64_t> marks_;
    std::map<std::uint32_t, Group> groups_;
    bool lacks_marks_ = false;
    bool lacks_groups_ = false;
};

}  // namespace starling::auction
