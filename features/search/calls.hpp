// The call for similarity search (starling/search.hpp).
//
// Values, thread safe.
#pragma once

#include "node/calls/state.hpp"
#include <starling/search.hpp>

#include <string>

namespace starling {

STARLING_DESCRIBE(SearchOptions, k, where, exact, with_vectors)
STARLING_DESCRIBE(SearchHit, entry, score)
STARLING_DESCRIBE(SearchHits, items, exact, as_of)

}  // namespace starling

namespace starling::node {

struct SearchAsk {
    static constexpr Call call{470, Effect::none};
    // The node names the dimensions of a vector that is far too long.
    static constexpr std::size_t value_max = limits::large_value_bytes;
    using Answer = SearchHits;

    std::string prefix;
    Value vector;
    SearchOptions options{};

    STARLING_FIELDS(prefix, vector, options)
};

}  // namespace starling::node
