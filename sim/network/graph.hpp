// Which pairs of hosts have a link, if not all of them do.
//
//   star    1 ── all others          line  1 ── 2 ── 3           ring  a line whose ends meet
//   grid    rows of `columns`        sites two complete halves, linked by their first `gateways`
//   random  a drawn tree, and more   radios  points in a square, linked within `range`
//
// Invariants:
//   I1  A graph is connected. A radio whose step would split it turns to another goal instead.
//   I2  It depends only on the model, the seed, the number of hosts and the steps taken. Positions
//       are integers, so it is the same in every build.
//
// Not thread safe.
#pragma once

#include "base/moment.hpp"
#include "base/rng.hpp"

#include <array>
#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

namespace starling::sim {

enum class GraphShape : std::uint8_t { full, star, line, ring, grid, sites, radios, random };

inline constexpr std::array<std::string_view, 8> graph_shape_names{
    "full", "star", "line", "ring", "grid", "sites", "radios", "random"};

inline constexpr std::uint32_t graph_nodes_max = 1024;
inline constexpr Duration radio_step = std::chrono::milliseconds{250};

struct GraphModel {
    GraphShape shape = GraphShape::full;
    Duration from = std::chrono::seconds{5};  // before then, and from `until`, all pairs are linked
    Duration until = std::chrono::hours{24};
    std::uint32_t columns = 0;      // 0: about as many as rows
    std::uint32_t gateways = 1;     // of each site
    std::uint32_t range = 300'000;  // in millionths of the square's side
    std::uint32_t speed = 0;        // in those per second
    std::uint32_t degree = 3;       // the mean number of a host's links

    [[nodiscard]] bool moves() const { return shape == GraphShape::radios && speed > 0; }

    // Whether the field of this name has any effect on the shape.
    [[nodiscard]] bool uses(std::string_view field) const;
};

class Graph {
public:
    // REQUIRES: at most graph_nodes_max hosts.
    Graph(const GraphModel& model, std::uint32_t hosts, std::uint64_t seed);

    [[nodiscard]] bool has_link(std::uint32_t a, std::uint32_t b) const {
        return a == b || links_[std::size_t{a} * hosts_ + b];
    }

    // The radios move for one radio_step. Returns whether a link came or went.
    bool step();

    // No two hosts are farther apart.
    [[nodiscard]] std::uint32_t hops_across() const;

private:
    struct Point {
        std::int64_t x = 0;
        std::int64_t y = 0;
    };

    struct Radio {
        Point at;
        Point goal;
    };

    [[nodiscard]] bool is_in_shape(std::uint32_t low, std::uint32_t high) const;
    void draw_links();
    void place_radios();
    [[nodiscard]] Point any_point();
    // Moves the radio there. Returns whether it lost a link.
    bool put(std::uint32_t host, Point at);
    void set_link(std::uint32_t a, std::uint32_t b, bool is_up);
    // From this host to each; UINT32_MAX without a path.
    [[nodiscard]] std::vector<std::uint32_t> hops_from(std::uint32_t host) const;

    GraphModel model_;
    std::uint32_t hosts_;
    Rng rng_;
    std::vector<bool> links_;
    std::vector<Radio> radios_;
};

// For each host, the lowest host to which it has a path.
[[nodiscard]] std::vector<std::uint32_t> components_of(
    std::uint32_t hosts, const std::function<bool(std::uint32_t, std::uint32_t)>& has_link);

}  // namespace starling::sim
