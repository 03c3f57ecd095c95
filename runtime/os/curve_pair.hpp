// The X25519 key pair of CURVE and of sealed messages.
//
// A value, thread safe.
#pragma once

#include "base/ids.hpp"

#include <array>
#include <cstdint>

namespace starling::io {

struct CurvePair {
    using Secret = std::array<std::uint8_t, 32>;

    CurveKey key;
    Secret secret{};

    CurvePair() = default;
    CurvePair(const CurvePair&) = default;
    CurvePair& operator=(const CurvePair&) = default;
    ~CurvePair();  // wipes the secret

    [[nodiscard]] static CurvePair of(const Secret& secret);
};

}  // namespace starling::io
