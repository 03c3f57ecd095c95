// Vectors of float32 numbers, and how similar two of them are.
//
// Sums are computed in double precision and in a fixed order, so every CPU gives the same score.
//
// Pure functions, thread safe.
#pragma once

#include <starling/error.hpp>
#include <starling/value.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

namespace starling {

inline constexpr std::size_t vector_dimensions_max = 4096;

enum class VectorMetric : std::uint8_t { cosine, dot, l2 };

// "cosine", "dot" or "l2", in any case.
[[nodiscard]] std::optional<VectorMetric> vector_metric_named(std::string_view name);

// Rounds a list of 1 to 4,096 numbers to float32. Errors: vector_malformed, which names the first
// element that is not a finite float32.
[[nodiscard]] Result<std::vector<float>> vector_from(const Value& list);

[[nodiscard]] Value value_of_vector(std::span<const float> vector);

// Higher is more similar: the cosine (0 if a vector is zero), the dot product, or the negated
// Euclidean distance. REQUIRES: equal sizes.
[[nodiscard]] double similarity(std::span<const float> a, std::span<const float> b,
                                VectorMetric metric = VectorMetric::cosine);

}  // namespace starling
