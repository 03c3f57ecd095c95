// Numbers as texts write them, against the doubles that are made of them.
//
// Pure functions, thread safe.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

namespace starling::io {

// Whether the double is the very number that the text writes: printed with as many digits, it gives
// the same ones.  1.10, 0.1 and 1e3 are held; 9007199254740993.0 is not.
// REQUIRES: a number as JSON writes it.
[[nodiscard]] bool is_held(double value, std::string_view text);

// Whether the text has the digits of the double's shortest form. REQUIRES: as for is_held.
[[nodiscard]] bool is_shortest(double value, std::string_view text);

struct LeadingDouble {
    double value = 0;
    std::size_t length = 0;
};

// The number at the start of any text, if it has a decimal point and is spelled exactly as
// std::to_chars spells it. Such a number is valid JSON, and is_shortest() holds for it.
[[nodiscard]] std::optional<LeadingDouble> leading_shortest_double(std::string_view text);

}  // namespace starling::io
