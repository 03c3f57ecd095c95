// Decimal numbers as text, read without floating point so that every node gets the same result.
//
// A pure function, thread safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace starling {

// A number such as 34, 0.175, 4808.0 or 1.25e+01, multiplied by `unit` and rounded. Only zero
// becomes zero, which often means "no limit". Nothing if it is negative or the result is above
// `most`.
[[nodiscard]] std::optional<std::int64_t> scaled_decimal(std::string_view text, std::int64_t unit,
                                                         std::int64_t most);

}  // namespace starling
