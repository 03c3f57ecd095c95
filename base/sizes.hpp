// Sizes as people write them, on a command line and in a policy.
//
// A pure function, thread safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace starling {

// "4096", "64K", "256M", "2GiB"; nothing when malformed.
[[nodiscard]] std::optional<std::uint64_t> parse_size(std::string_view text);

}  // namespace starling
