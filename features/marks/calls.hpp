// Calls that add and list marks (starling/mark.hpp).
//
// Values, thread safe.
#pragma once

#include "node/calls/call.hpp"
#include <starling/mark.hpp>

#include <cstdint>
#include <string>

namespace starling {

STARLING_DESCRIBE(MarkOptions, half_life, id)
STARLING_DESCRIBE(MarkStrength, key, strength)
STARLING_DESCRIBE(MarkList, items, more)

}  // namespace starling

namespace starling::node {

struct MarkAddAsk {
    static constexpr Call call{500, Effect::kept, Repeat::once, Values::small, Causes::none};
    using Answer = MarkStrength;

    std::string key;
    double amount = 1;
    MarkOptions options{};

    Footprint footprint() const {
        return {Target::record(key), options.id.empty() ? Growth::steady : Growth::memory,
                Actor::none()};
    }

    STARLING_FIELDS(key, amount, options)
};

struct MarkListAsk {
    static constexpr Call call{501, Effect::none};
    using Answer = MarkList;

    std::string prefix;
    std::uint32_t top = marks_top_default;

    STARLING_FIELDS(prefix, top)
};

}  // namespace starling::node
