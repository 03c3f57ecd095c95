// Similarity search: the keys whose vectors are nearest to a query vector.
//
// The policy names the field that holds the vector:
//
//   {"records": {"memory/": {"vector": {"field": "embedding", "dimensions": 384}}}}
//
// A node searches its own replica, so a search works in a partition. It finds a write as soon as
// the node can read it, and never returns a deleted or expired key.
#pragma once

#include <starling/export.hpp>
#include <starling/request.hpp>
#include <starling/state.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace starling {

struct SearchOptions {
    std::uint32_t k = 10;       // the number of hits, 1 to 1,000
    std::string where{};        // a condition on the value, applied before the top k are chosen
    bool exact = false;         // do not use the approximate index
    bool with_vectors = false;  // keep the vector field in the returned values
};

struct SearchHit {
    Entry entry;
    // Higher is more similar: the cosine, the dot product, or the negated Euclidean distance.
    double score = 0;
};

struct SearchHits {
    std::vector<SearchHit> items;  // the best first; equal scores are ordered by key
    bool exact = true;             // false: the approximate index chose the candidates
    std::optional<std::chrono::nanoseconds> as_of{};  // as in EntryPage
};

namespace calls {

// Searches the keys that begin with `prefix`, which is a prefix with a vector rule or a longer one.
// Errors: vector_index_missing, vector_malformed, condition_malformed, invalid (k is out of range,
// or the hits are too large for a response), overloaded.
[[nodiscard]] STARLING_EXPORT Request<SearchHits> search(const std::string& prefix,
                                                         std::span<const float> vector,
                                                         const SearchOptions& options = {});

// The same with a list of numbers, as JSON or an entry provides it.
[[nodiscard]] STARLING_EXPORT Request<SearchHits> search(const std::string& prefix,
                                                         const Value& vector,
                                                         const SearchOptions& options = {});

}  // namespace calls
}  // namespace starling
