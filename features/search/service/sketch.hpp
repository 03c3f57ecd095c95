// A sketch is a vector at one byte a dimension, with a bound on what the rounding lost.
//
//   sketch   scale, error, length: doubles   codes: int8, padded with zeros to a multiple of 32
//   vector = scale * codes + rest, where |rest| = error and |vector| = length
//
// For the cosine, the vector is normalized first.
//
// Invariants:
//   I1  score_bound() is at least the similarity() of the two vectors.
//   I2  Codes are multiplied as integers, so every CPU computes the same bounds.
//
// Pure functions, thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/vectors.hpp"

#include <cstddef>
#include <cstdint>
#include <span>

namespace starling::node {

// Both REQUIRE a multiple of 32 codes from -127 to 127. The first uses AVX2 if the CPU has it.
[[nodiscard]] std::int32_t dot_of_codes(ByteView a, ByteView b);
[[nodiscard]] std::int32_t portable_dot_of_codes(ByteView a, ByteView b);

struct Sketcher {
    std::size_t dimensions = 0;
    VectorMetric metric{};

    [[nodiscard]] std::size_t sketch_bytes() const;

    // A sketch that is not `bounded` has an infinite error. REQUIRES: the right dimensions.
    [[nodiscard]] Bytes sketch_of(std::span<const float> vector, bool bounded = true) const;

    // `caution` is the part of the possible error that is added to the estimate. I1 needs 1.
    [[nodiscard]] double score_bound(const std::uint8_t* a, const std::uint8_t* b,
                                     double caution = 1) const;

    // Starts to load the sketch into the CPU's cache.
    void prefetch(const std::uint8_t* sketch) const;

    // An estimate that is lower for more similar vectors.
    [[nodiscard]] double distance(const std::uint8_t* a, const std::uint8_t* b) const;
};

}  // namespace starling::node
