#include "sim/network/latency_matrix.hpp"

#include "base/assert.hpp"
#include "base/decimals.hpp"
#include "base/hash.hpp"
#include "base/text_table.hpp"
#include "sim/plan/cursor.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>
#include <utility>

namespace starling::sim {
namespace {

// Nothing if the cell is neither a number of units nor a way to say "not measured".
std::optional<Duration> trip_from(std::string_view cell, Duration unit) {
    if (cell.empty() || cell == "-" || cell == "nan" || cell == "NaN" || cell == "NA")
        return LatencyMatrix::unknown;
    const auto trip = scaled_decimal(cell, unit.count(), Duration{matrix_trip_max}.count());
    return trip ? std::optional(Duration{*trip}) : std::nullopt;
}

// Reads a matrix line by line.
class MatrixReader {
public:
    MatrixReader(std::string_view name, Duration unit) : name_(name), unit_(unit) {}

    Result<LatencyMatrix> read(std::string_view text) {
        const std::uint64_t hash = Hasher("starling/sim/latency").add(text).finish64();
        for (const TableLine& line : table_lines(text)) {
            line_ = line.number;
            if (auto taken = take_line(line.text); !taken) return tl::unexpected(taken.error());
        }
        if (rows_ == 0) return wrong(1, 1, "no rows, expected numbers with tabs between them");
        if (rows_ == width_) return LatencyMatrix(std::move(trips_), hash, {});
        return wrong(line_, 1,
                     std::to_string(rows_) + " rows of " + std::to_string(width_) +
                         " cells, expected as many rows as cells");
    }

private:
    Result<void> take_line(std::string_view line) {
        if (rows_ == 0) separator_ = table_separator(line);
        const auto cells = table_cells(line, separator_);
        // Inside the matrix, empty cells are a place from which nobody has measured.
        const bool is_complete = rows_ > 0 && rows_ == width_;
        if (is_complete && std::ranges::all_of(cells, std::ranges::empty)) return {};
        if (rows_ == matrix_rows_max) {
            return wrong(line_, 1, "more than " + std::to_string(matrix_rows_max) + " rows");
        }
        for (const std::string_view cell : cells) {
            const auto trip = trip_from(cell, unit_);
            if (!trip) {
                return wrong(line_, static_cast<std::size_t>(cell.data() - line.data()) + 1,
                             "found " + quoted(cell) + ", expected a number such as 34 or 0.175, " +
                                 "of at most " + std::to_string(matrix_trip_max / unit_));
            }
            trips_.push_back(*trip);
        }
        if (rows_ == 0) width_ = cells.size();
        ++rows_;
        if (cells.size() == width_) return {};
        return wrong(
            line_, line.size() + 1,
            std::to_string(cells.size()) + " cells, the first row has " + std::to_string(width_));
    }

    [[nodiscard]] tl::unexpected<Error> wrong(std::size_t line, std::size_t column,
                                              const std::string& what) const {
        return failure(ErrorCode::invalid, "latency_invalid",
                       std::string(name_) + ':' + std::to_string(line) + ':' +
                           std::to_string(column) + ": " + what,
                       "the format is in docs/reference/scenario-files.md");
    }

    std::string_view name_;
    Duration unit_;
    std::vector<Duration> trips_;
    char separator_ = '\t';
    std::size_t line_ = 0;
    std::size_t rows_ = 0;
    std::size_t width_ = 0;
};

// Why this matrix is not the one that the plan means, or does not do for it.
std::string unfit(const Regions& regions, const LatencyMatrix& matrix, std::uint32_t nodes) {
    if (regions.hash != 0 && regions.hash != matrix.hash()) {
        return "has the hash " + hash_text(matrix.hash()) +
               ", but the scenario has latency_hash=" + hash_text(regions.hash) +
               ": it is a different file, or was changed";
    }
    std::vector<std::uint32_t> rows = regions.rows;
    if (rows.empty()) {
        if (matrix.rows() < nodes) {
            return "has " + std::to_string(matrix.rows()) + " rows, but the scenario has " +
                   std::to_string(nodes) + " nodes: regions=1-" + std::to_string(matrix.rows()) +
                   " lets several nodes share a row";
        }
        rows.resize(nodes);
        std::iota(rows.begin(), rows.end(), 0U);
    }
    for (const std::uint32_t row : rows) {
        if (row < matrix.rows()) continue;
        return "has " + std::to_string(matrix.rows()) +
               " rows, but the scenario's regions name row " + std::to_string(row + 1);
    }
    const auto gap = matrix.find_gap(rows);
    if (!gap) return "";
    return "row " + std::to_string(gap->first + 1) + ", cell " + std::to_string(gap->second + 1) +
           ": not measured in either direction, and regions do not leave that row out";
}

}  // namespace

LatencyMatrix::LatencyMatrix(std::vector<Duration> trips, std::uint64_t hash,
                             std::vector<std::string> names)
    : trips_(std::move(trips)), hash_(hash), names_(std::move(names)) {
    while (std::size_t{rows_} * rows_ < trips_.size()) ++rows_;
    STARLING_ASSERT(std::size_t{rows_} * rows_ == trips_.size());  // I1
}

Duration LatencyMatrix::trip(std::uint32_t from, std::uint32_t to) const {
    const Duration there = measured(from, to);
    return there != unknown ? there : std::max(Duration{}, measured(to, from));
}

std::optional<std::pair<std::uint32_t, std::uint32_t>> LatencyMatrix::find_gap(
    std::span<const std::uint32_t> rows) const {
    for (const std::uint32_t from : rows) {
        for (const std::uint32_t to : rows) {
            const bool known =
                from == to || measured(from, to) != unknown || measured(to, from) != unknown;
            if (!known) return std::pair(from, to);
        }
    }
    return std::nullopt;
}

Duration LatencyMatrix::measured(std::uint32_t from, std::uint32_t to) const {
    return trips_.at(std::size_t{from} * rows_ + to);
}

Result<LatencyMatrix> matrix_from(std::string_view text, std::string_view name, Duration unit) {
    STARLING_ASSERT(unit > Duration{});
    return MatrixReader(name, unit).read(text);
}

std::uint32_t Regions::row_of(std::uint32_t host) const {
    if (rows.empty()) return host % matrix->rows();
    return rows[host % rows.size()];
}

Duration Regions::latency(std::uint32_t from, std::uint32_t to) const {
    return matrix->trip(row_of(from), row_of(to)) / 2;
}

std::string hash_text(std::uint64_t hash) {
    return fmt::format("{:016x}", hash);
}

Result<void> attach(Regions& regions, std::string_view text, std::uint32_t nodes) {
    STARLING_ASSERT(regions.is_file());
    const std::string name = regions.source.substr(file_prefix.size());
    auto matrix = matrix_from(text, name, regions.unit);
    if (!matrix) return tl::unexpected(matrix.error());
    if (const std::string why = unfit(regions, *matrix, nodes); !why.empty()) {
        return failure(
            ErrorCode::invalid, "latency_invalid", name + ": " + why,
            "change [network] in the scenario, or use the file that it was created with");
    }
    regions.hash = matrix->hash();
    regions.matrix = std::make_shared<const LatencyMatrix>(std::move(*matrix));
    return {};
}

}  // namespace starling::sim
