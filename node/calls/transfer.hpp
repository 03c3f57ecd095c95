// Calls that export and import keys.
//
// Values, thread safe.
#pragma once

#include "node/calls/state.hpp"
#include <starling/transfer.hpp>

namespace starling {

constexpr ExistingKeys last_of(ExistingKeys) {
    return ExistingKeys::overwrite;
}

STARLING_DESCRIBE(KeyRecord, key, type, value, agent, reason, trace, written_ms, concurrent,
                  expires_ms)
STARLING_DESCRIBE(KeyRecordPage, records, last, more)
STARLING_DESCRIBE(ImportProgress, written, unchanged, kept, concurrent, refusal, expired)

}  // namespace starling

namespace starling::node {

struct ExportAsk {
    static constexpr Call call{349, Effect::none};
    using Answer = KeyRecordPage;

    std::string prefix;
    std::string after{};

    STARLING_FIELDS(prefix, after)
};

struct ImportAsk {
    static constexpr Call call{350, Effect::kept, Repeat::admin, Values::large, Causes::none};
    static constexpr std::size_t value_max = limits::large_value_bytes;
    using Answer = ImportProgress;

    std::vector<KeyRecord> records;
    ExistingKeys existing{};

    Footprint footprint() const { return {Target::none(), Growth::memory, Actor::none()}; }
    STARLING_FIELDS(records, existing)
};

}  // namespace starling::node
