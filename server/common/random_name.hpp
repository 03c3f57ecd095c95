// Names that nobody guesses, for sessions.
//
// Thread safe.
#pragma once

#include "base/bytes.hpp"

#include <sys/random.h>

#include <array>
#include <string>

namespace starling::cli {

// 32 hexadecimal digits.
[[nodiscard]] inline std::string random_name() {
    std::array<unsigned char, 16> random{};
    static_cast<void>(::getrandom(random.data(), random.size(), 0));
    return to_hex(random);
}

}  // namespace starling::cli
