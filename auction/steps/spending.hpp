// The running totals of a task: tokens, amounts of limits, and the number of its subtasks. They are
// in the head of its step log, so they outlive its steps, its runs and its requeues.
//
// Invariants:
//   I1  The totals of a head are never negative. A change may be, if it revises a settlement.
//   I2  They take at most spending_bytes_max. A line that does not fit is left out, and noted.
//
// Values and pure functions: thread safe to read.
#pragma once

#include "base/fields.hpp"

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace starling::auction {

inline constexpr std::size_t spending_bytes_max = 2048;

// A sum stays at this bound, so that adding two of them cannot overflow.
inline constexpr std::int64_t spending_sum_max = INT64_MAX / 2;

[[nodiscard]] std::uint64_t bounded_sum(std::uint64_t a, std::uint64_t b);

struct ModelSpending {
    std::string agent{};
    std::string model{};
    std::uint64_t requests = 0;
    std::uint64_t input_tokens = 0;
    std::uint64_t output_tokens = 0;
    std::uint64_t cached_tokens = 0;
    std::uint64_t took_ms = 0;

    STARLING_FIELDS(agent, model, requests, input_tokens, output_tokens, cached_tokens, took_ms)
};

// In millionths.
struct LimitSpending {
    std::string agent{};
    std::string limit{};
    std::int64_t settled = 0;
    std::int64_t unsettled = 0;

    STARLING_FIELDS(agent, limit, settled, unsettled)
};

struct Spending {
    std::vector<ModelSpending> models{};
    std::vector<LimitSpending> limits{};
    std::uint64_t subtasks = 0;  // with its checks
    bool is_cut = false;         // I2
    // Hashes of the ids of the latest reports and charges. A worker repeats one under a new award
    // if its node has restarted, and the first try may have been stored.
    std::vector<std::uint64_t> recent{};

    [[nodiscard]] bool empty() const {
        return models.empty() && limits.empty() && subtasks == 0 && !is_cut;
    }

    void set_agent(const std::string& agent);
    void add(const Spending& change);

    STARLING_FIELDS(models, limits, subtasks, is_cut, recent)
};

}  // namespace starling::auction
