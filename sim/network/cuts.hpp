// Which hosts cannot reach which: the partitions that are in force, and the graph.
//
//      cut {ann, bob} | {eve, dan}  one_way: ann, bob do not reach eve, dan; these do reach them
//
// Hosts that a cut does not name are not touched by it; several cuts add up.  Not thread safe.
#pragma once

#include "sim/network/border.hpp"
#include "sim/network/graph.hpp"

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <utility>
#include <vector>

namespace starling::sim {

class Cuts {
public:
    explicit Cuts(std::size_t hosts = 0) : hosts_(hosts) {}

    void grow(std::size_t hosts) { hosts_ = std::max(hosts_, hosts); }

    // REQUIRES: `number` is not in force, no host is on both sides.
    void add(std::uint64_t number, std::span<const std::uint32_t> left,
             std::span<const std::uint32_t> right, Direction direction) {
        if (left.size() == 1 && right.size() == 1 && direction == Direction::both) {
            links_.emplace(number, *broken_.insert(std::minmax(left[0], right[0])));
            return;
        }
        cuts_.push_back({number, Border(left, right, direction, hosts_)});
    }

    // It outlives its use. Null: all pairs are linked.
    void set_graph(const Graph* graph) { graph_ = graph; }

    void remove(std::uint64_t number) {
        if (const auto link = links_.extract(number)) broken_.erase(broken_.find(link.mapped()));
        std::erase_if(cuts_, [&](const Cut& cut) { return cut.number == number; });
    }

    void clear() {
        cuts_.clear();
        links_.clear();
        broken_.clear();
    }

    [[nodiscard]] bool any() const { return !cuts_.empty() || !links_.empty(); }

    // Whether a packet from one host reaches the other.
    [[nodiscard]] bool reaches(std::uint32_t from, std::uint32_t to) const {
        if (graph_ != nullptr && !graph_->has_link(from, to)) return false;
        if (broken_.contains(std::minmax(from, to))) return false;
        return std::ranges::none_of(
            cuts_, [&](const Cut& cut) { return cut.border.is_crossed(from, to); });
    }

    // Whether packets pass in both directions.
    [[nodiscard]] bool connects(std::uint32_t a, std::uint32_t b) const {
        return reaches(a, b) && reaches(b, a);
    }

private:
    using Link = std::pair<std::uint32_t, std::uint32_t>;  // the lower host first

    struct Cut {
        std::uint64_t number = 0;
        Border border;
    };

    std::size_t hosts_;
    const Graph* graph_ = nullptr;
    std::vector<Cut> cuts_;
    // Cuts of one link are looked up, because a fleet that spreads out has thousands of them.
    std::multiset<Link> broken_;
    std::map<std::uint64_t, Link> links_;  // by the number of their cut
};

}  // namespace starling::sim
