// Calls for claims.
//
// Values, thread safe.
#pragma once

#include "node/calls/locks.hpp"
#include <starling/claim.hpp>

#include <string>

namespace starling {

STARLING_DESCRIBE(Claim, id, agent, patterns, reason, project, under, since_ms)
STARLING_DESCRIBE(ClaimOptions, timeout, fence)
STARLING_DESCRIBE(ClaimState, phase, claim, fence, remaining, refusal, rival)
STARLING_DESCRIBE(ClaimQuery, project, names, against)
STARLING_DESCRIBE(ClaimList, claims)

// The record of claims limits their number, not the size of a page.
inline void read_struct(Reader& in, ClaimList& list) {
    read_with_long_list<Claim>(in, list);
}

}  // namespace starling

namespace starling::node {

using ClaimAnswer = LockAnswer<ClaimState>;

// A stream (starling/lock.hpp).
struct ClaimAsk {
    static constexpr Call call{197, Effect::kept, Repeat::again, Values::small, Causes::response};
    using Answer = ClaimAnswer;

    Claim wish;
    ClaimOptions options{};

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(wish, options)
};

// The caller holds the lease of the claim.
struct ClaimAddAsk {
    static constexpr Call call{198, Effect::kept, Repeat::again, Values::small, Causes::response};
    using Answer = ClaimAnswer;

    Claim wish;

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(wish)
};

struct ClaimEndAsk {
    static constexpr Call call{199, Effect::some, Repeat::again, Values::small, Causes::response};
    using Answer = Written;

    std::string id;

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(id)
};

struct ClaimListAsk {
    static constexpr Call call{200, Effect::none};
    using Answer = ClaimList;

    ClaimQuery query;

    STARLING_FIELDS(query)
};

}  // namespace starling::node
