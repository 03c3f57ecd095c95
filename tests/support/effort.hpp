// How many seeds a long randomized test draws.
//
// By default it draws a fifth of its full count, and a smaller part under the address sanitizer,
// where each step takes ten times as long. `scripts/test all` sets STARLING_SEED_FACTOR to 5.
// `scripts/test` without arguments sets STARLING_TEST_SIZE to `small`, which draws that part too.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <string>

namespace starling {

#ifdef __SANITIZE_ADDRESS__
inline constexpr bool is_sanitized = true;
#else
inline constexpr bool is_sanitized = false;
#endif

inline std::uint64_t effort(std::uint64_t full_count, std::uint64_t small_part = 20) {
    // NOLINTNEXTLINE(concurrency-mt-unsafe): these tests do not change their environment.
    const char* factor = std::getenv("STARLING_SEED_FACTOR");
    const std::uint64_t count = full_count * (factor == nullptr ? 1 : std::stoul(factor));
    // NOLINTNEXTLINE(concurrency-mt-unsafe)
    const char* size = std::getenv("STARLING_TEST_SIZE");
    const bool is_small = is_sanitized || (size != nullptr && std::string(size) == "small");
    return std::max<std::uint64_t>(1, count / (is_small ? small_part : 5));
}

}  // namespace starling
