#include "auction/bidding/matching.hpp"

#include <algorithm>
#include <functional>

namespace starling::auction {
namespace {

// One score can need 62 bits.
__extension__ using CostSum = __int128;

// The first number counts the unmatched rows, and the costs of the pairings follow.
struct PathCost {
    std::array<CostSum, 1 + std::tuple_size_v<Pairing::Costs>> sums{};

    friend bool operator<(const PathCost& a, const PathCost& b) { return a.sums < b.sums; }

    friend PathCost operator+(PathCost a, const PathCost& b) {
        std::ranges::transform(a.sums, b.sums, a.sums.begin(), std::plus());
        return a;
    }

    friend PathCost operator-(PathCost a, const PathCost& b) {
        std::ranges::transform(a.sums, b.sums, a.sums.begin(), std::minus());
        return a;
    }
};

// Each row has a further column of its own, which stands for leaving it unmatched.
class Matcher {
public:
    Matcher(const std::vector<std::vector<Pairing>>& rows, std::size_t columns)
        : rows_(rows),
          first_spare_(columns),
          columns_(columns + rows.size()),
          row_potentials_(rows.size()),
          column_of_(rows.size()) {}

    std::vector<std::optional<std::size_t>> solve() {
        for (std::size_t row = 0; row < rows_.size(); ++row) add(row);
        for (auto& column : column_of_) {
            if (column >= first_spare_) column.reset();
        }
        return column_of_;
    }

private:
    struct Column {
        PathCost potential{};
        std::optional<std::size_t> row{};
        // These belong to the search for one path.
        std::optional<PathCost> distance{};
        std::size_t reached_from = 0;
        bool is_settled = false;
    };

    void reach(std::size_t row, std::size_t index, const PathCost& cost) {
        Column& column = columns_[index];
        if (column.is_settled) return;
        const PathCost distance = cost - column.potential;
        if (column.distance && !(distance < *column.distance)) return;
        if (!column.distance) frontier_.push_back(index);
        column.distance = distance;
        column.reached_from = row;
    }

    // Follows the pairings of a row at this distance, and returns the nearest unsettled column.
    std::size_t settle_next(std::size_t row, const PathCost& distance) {
        const PathCost base = distance - row_potentials_[row];
        for (const Pairing& pairing : rows_[row]) {
            PathCost cost;
            std::ranges::copy(pairing.costs, cost.sums.begin() + 1);
            reach(row, pairing.column, base + cost);
        }
        reach(row, first_spare_ + row, base + PathCost{{1}});
        const auto nearest = std::ranges::min_element(frontier_, [&](std::size_t a, std::size_t b) {
            return *columns_[a].distance < *columns_[b].distance;
        });
        const std::size_t index = *nearest;
        frontier_.erase(nearest);
        columns_[index].is_settled = true;
        return index;
    }

    // Finds the cheapest path from the row to a free column, and moves each row on it one step on.
    void add(std::size_t row) {
        std::size_t last = settle_next(row, {});
        while (const auto holder = columns_[last].row)
            last = settle_next(*holder, *columns_[last].distance);
        const PathCost length = *columns_[last].distance;
        row_potentials_[row] = length;
        for (Column& column : columns_) {
            if (column.is_settled && column.row) {
                const PathCost slack = length - *column.distance;
                column.potential = column.potential - slack;
                row_potentials_[*column.row] = row_potentials_[*column.row] + slack;
            }
            column.distance.reset();
            column.is_settled = false;
        }
        frontier_.clear();
        for (std::optional<std::size_t> index = last; index;) {
            Column& column = columns_[*index];
            column.row = column.reached_from;
            std::swap(index, column_of_[column.reached_from]);
        }
    }

    const std::vector<std::vector<Pairing>>& rows_;
    std::size_t first_spare_;
    std::vector<Column> columns_;
    std::vector<PathCost> row_potentials_;
    std::vector<std::optional<std::size_t>> column_of_;
    std::vector<std::size_t> frontier_;  // columns that are reached, but not settled
};

}  // namespace

std::vector<std::optional<std::size_t>> cheapest_matching(
    const std::vector<std::vector<Pairing>>& rows, std::size_t columns) {
    return Matcher(rows, columns).solve();
}

}  // namespace starling::auction
