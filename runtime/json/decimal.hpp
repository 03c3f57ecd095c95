// Numbers as texts write them, against the doubles that are made of them.
//
// Pure functions, thread safe.
#pragma once

#include <string_view>

namespace starling::io {

// Whether the double is the very number that the text writes: printed with as many digits, it gives
// the same ones.  1.10, 0.1 and 1e3 are held; 9007199254740993.0 is not.
// REQUIRES: a number as JSON writes it.
[[nodiscard]] bool is_held(double value, std::string_view text);

// Whether the text has the digits of the double's shortest form. REQUIRES: as for is_held.
[[nodiscard]] bool is_shortest(double value, std::string_view text);

}  // namespace starling::io
