// The solver of joint rounds, compared with trying every matching.
#include "auction/bidding/matching.hpp"

#include "base/rng.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <set>

namespace starling::auction::matching_test {
namespace {

using Rows = std::vector<std::vector<Pairing>>;
using Total = std::array<std::int64_t, 3>;  // unmatched rows, and the first two costs

Total plus(const Total& total, const Pairing& pairing) {
    return {total[0], total[1] + pairing.costs[0], total[2] + pairing.costs[1]};
}

Total lowest_total(const Rows& rows, std::size_t row = 0, std::uint32_t used = 0) {
    if (row == rows.size()) return {};
    Total best = lowest_total(rows, row + 1, used);
    ++best[0];
    for (const Pairing& pairing : rows[row]) {
        const std::uint32_t bit = 1U << pairing.column;
        if ((used & bit) != 0) continue;
        best = std::min(best, plus(lowest_total(rows, row + 1, used | bit), pairing));
    }
    return best;
}

TEST_CASE("the cheapest matching has the most pairs and the lowest costs", "[auction][joint]") {
    Rng rng(1);
    for (int table = 0; table < 1000; ++table) {
        const std::size_t columns = 1 + rng.below(6);
        Rows rows(1 + rng.below(6));
        for (auto& row : rows) {
            for (std::size_t column = 0; column < columns; ++column) {
                const auto first = static_cast<std::int64_t>(rng.below(2));
                const auto second = static_cast<std::int64_t>(rng.below(40)) - 20;
                if (rng.chance(2, 3)) row.push_back({column, {first, second}});
            }
        }
        const auto matched = cheapest_matching(rows, columns);
        Total total{};
        std::set<std::size_t> used;
        for (std::size_t row = 0; row < rows.size(); ++row) {
            if (!matched[row]) {
                ++total[0];
                continue;
            }
            const auto pairing = std::ranges::find(rows[row], *matched[row], &Pairing::column);
            REQUIRE((pairing != rows[row].end() && used.insert(pairing->column).second));
            total = plus(total, *pairing);
        }
        REQUIRE(total == lowest_total(rows));
    }
}

TEST_CASE("a matching is exact even if its total exceeds 64 bits", "[auction][joint]") {
    constexpr std::int64_t huge = 2'000'000'000'000'000'000;
    constexpr std::size_t size = 64;
    Rows rows(size);
    // The last row fits only the first column, which moves every other row to its dear column.
    for (std::size_t row = 0; row + 1 < size; ++row)
        rows[row] = {{row, {-huge}}, {row + 1, {huge}}};
    rows.back() = {{0, {huge}}};
    const auto matched = cheapest_matching(rows, size);
    for (std::size_t row = 0; row < size; ++row) CHECK(matched[row] == (row + 1) % size);
}

}  // namespace
}  // namespace starling::auction::matching_test
