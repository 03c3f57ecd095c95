// The words for the reasons, verdicts and causes that trace records carry as numbers.
//
// Pure function, thread safe.
#pragma once

#include "base/trace.hpp"

#include <cstdint>
#include <string_view>

namespace starling::io {

// Empty for any other field, and for a number that has no word.
[[nodiscard]] std::string_view cause_in_words(Event event, std::string_view field,
                                              std::uint64_t number);

}  // namespace starling::io
