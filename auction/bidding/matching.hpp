// Solves the assignment problem exactly, by the Hungarian method with shortest augmenting paths
// (Kuhn, 1955; Jonker and Volgenant, 1987). It takes at most rows² × columns steps.
//
// All numbers are integers, so equal inputs give equal results on every machine.
//
// A pure function, thread safe.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace starling::auction {

struct Pairing {
    // A later criterion counts only between matchings with equal sums of all earlier ones.
    using Costs = std::array<std::int64_t, 5>;

    std::size_t column = 0;
    Costs costs{};
};

// `rows` lists the pairings that each row allows, with columns below `columns`. Of the matchings
// with the most pairs, this finds one with the lowest total costs, and returns each row's column.
[[nodiscard]] std::vector<std::optional<std::size_t>> cheapest_matching(
    const std::vector<std::vector<Pairing>>& rows, std::size_t columns);

}  // namespace starling::auction
