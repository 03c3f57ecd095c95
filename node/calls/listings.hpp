// Calls that filter, group and search what a mesh holds.
//
// Values, thread safe.
#pragma once

#include "node/calls/state.hpp"
#include "node/calls/work.hpp"
#include <starling/listing.hpp>

namespace starling {

constexpr MatchKind last_of(MatchKind) {
    return MatchKind::trace;
}

STARLING_DESCRIBE(PrefixQuery, prefix, delimiter, after, max)
STARLING_DESCRIBE(KeyPrefix, prefix, keys, exact, strict, is_volatile)
STARLING_DESCRIBE(PrefixPage, entries, prefixes, more, last, as_of)
STARLING_DESCRIBE(KeyRule, key, prefix, strict, owner, field_owners, contract, merge, preferred,
                  negotiate, arbiter, escalate, defers_to, ttl, vector, is_volatile)
STARLING_DESCRIBE(Match, kind, id, title, detail)
STARLING_DESCRIBE(MatchList, matches, more, partial)

}  // namespace starling

namespace starling::node {

// A listing with a filter, counts or another order. TaskListAsk serves those without.
struct TaskSearchAsk {
    static constexpr Call call{381, Effect::none};
    using Answer = TaskPage;

    TaskQuery query{};
    std::optional<std::vector<std::uint64_t>> except_owners{};  // see auction::TaskFilter

    STARLING_FIELDS_LATER((query), except_owners)
};

struct PrefixesAsk {
    static constexpr Call call{382, Effect::none};
    using Answer = PrefixPage;

    PrefixQuery query{};

    STARLING_FIELDS(query)
};

struct KeyRuleAsk {
    static constexpr Call call{383, Effect::none};
    using Answer = KeyRule;

    std::string key;

    STARLING_FIELDS(key)
};

struct FindAsk {
    static constexpr Call call{384, Effect::none};
    using Answer = MatchList;

    std::string text;
    std::uint32_t max = 10;

    STARLING_FIELDS(text, max)
};

}  // namespace starling::node
