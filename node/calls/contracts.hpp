// Calls about the versions of contracts.
//
// Values, thread safe.
#pragma once

#include "node/calls/state.hpp"
#include <starling/contract.hpp>

namespace starling {

STARLING_DESCRIBE(ContractDraft, name, schema, level)
STARLING_DESCRIBE(ContractVersion, name, version, level, schema, entry)
STARLING_DESCRIBE(ContractPushed, contract, is_new, copies)
STARLING_DESCRIBE(ContractPage, contracts, last, more)

}  // namespace starling

namespace starling::node {

struct ContractPushAsk {
    static constexpr Call call{211, Effect::kept, Repeat::admin, Values::small, Causes::none};
    using Answer = ContractPushed;

    ContractDraft draft;
    WriteOptions options{};

    Footprint footprint() const {
        return {Target::none(), Growth::steady, Actor::agent(options.agent)};
    }
    STARLING_FIELDS(draft, options)
};

// With a value, the answer is an error unless the value matches the schema.
struct ContractFindAsk {
    static constexpr Call call{212, Effect::none};
    using Answer = ContractVersion;

    std::string contract;
    std::optional<Value> value{};

    STARLING_FIELDS(contract, value)
};

struct ContractListAsk {
    static constexpr Call call{213, Effect::none};
    using Answer = ContractPage;

    std::string after{};

    STARLING_FIELDS(after)
};

}  // namespace starling::node
