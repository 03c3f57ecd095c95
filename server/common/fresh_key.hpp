// A random key for a task. With a key, an offer whose response was lost can be repeated, and the
// task's handler can record steps.
//
// Thread safe.
#pragma once

#include <fmt/format.h>
#include <sys/random.h>

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

namespace starling::cli {

// `origin` begins the key, and tells people what made it.
[[nodiscard]] inline std::string fresh_key(std::string_view origin) {
    std::array<std::uint64_t, 2> random{};
    static_cast<void>(::getrandom(random.data(), sizeof(random), 0));
    return fmt::format("{}-{:016x}{:016x}", origin, random[0], random[1]);
}

}  // namespace starling::cli
