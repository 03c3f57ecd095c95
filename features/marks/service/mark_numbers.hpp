// Converts the amounts that clients pass and read to and from the billionths of crdt/fading.hpp.
// This is the only floating-point arithmetic of marks.
//
// Pure functions, thread safe.
#pragma once

#include "crdt/fading.hpp"

#include <cstdint>

namespace starling::node {

[[nodiscard]] inline bool is_mark_amount(double amount) {
    return amount >= -1e9 && amount <= 1e9;
}

// Rounds to the nearest unit. REQUIRES: is_mark_amount(amount).
[[nodiscard]] inline std::int64_t mark_units(double amount) {
    const auto twice =
        static_cast<std::int64_t>(amount * static_cast<double>(2 * crdt::fading_one));
    return twice - twice / 2;
}

[[nodiscard]] inline double mark_number(std::int64_t units) {
    return static_cast<double>(units) / static_cast<double>(crdt::fading_one);
}

}  // namespace starling::node
