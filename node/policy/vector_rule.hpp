// The `vector` rule of a record prefix, and what it does to writes.
//
//   {"field": "embedding", "dimensions": 384, "metric": "cosine", "index": "hnsw", "ef": 64}
//
// A write rounds the field to float32, and the store holds it at 4 bytes a dimension
// (base/value_codec.hpp). A value without the field is valid, and is not indexed.
//
// Values and pure functions, thread safe.
#pragma once

#include "base/vectors.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::crdt {
struct Operation;
}

namespace starling {
struct WriteStep;
}

namespace starling::node {

class Policy;

struct VectorRule {
    std::string prefix{};
    std::string field = "embedding";  // a top-level field of the value
    std::size_t dimensions = 0;
    VectorMetric metric = VectorMetric::cosine;
    bool approximate = false;
    std::size_t ef = 64;  // candidates that an approximate search considers

    // Errors: policy_malformed.
    [[nodiscard]] static Result<VectorRule> parse(const std::string& prefix, const Value& rule);

    // The rule as a policy states it, with its defaults.
    [[nodiscard]] Value value() const;

    // Errors: vector_malformed, whose message begins with `subject`.
    [[nodiscard]] Result<std::vector<float>> vector_of(const Value& list,
                                                       const std::string& subject) const;

    // Errors: vector_malformed; value_too_long, because a large value cannot be indexed.
    [[nodiscard]] std::optional<Error> fault_in(std::string_view key, const Value& value) const;
};

// Rounds the vector in a value of `key`, if the policy gives it one. Errors: as fault_in().
[[nodiscard]] std::optional<Error> round_vector(const Policy& policy, std::string_view key,
                                                Value& value);

// The steps with rounded vectors; empty if that changes none of them. Errors: as fault_in().
[[nodiscard]] Result<std::vector<WriteStep>> with_rounded_vectors(
    const Policy& policy, const std::vector<WriteStep>& steps);

// Shortens the encoding of the vectors that these operations store. Readers see the same values.
void pack_vectors(const Policy& policy, std::vector<crdt::Operation>& operations);

}  // namespace starling::node
