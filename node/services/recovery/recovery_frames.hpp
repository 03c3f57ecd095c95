// The frames with which a node copies the agreed data that another node stores.
//
//   node ── salvage_wanted(table, from) ──> any node ── salvage_given(its state, a page) ──> node
//
// Values, thread safe.
#pragma once

#include "base/fields.hpp"
#include "base/ids.hpp"
#include "base/kinds.hpp"
#include "base/limits.hpp"

#include <cstdint>
#include <string_view>
#include <vector>

namespace starling::node {

struct SalvageWanted {
    static constexpr Kind kind = Kind::salvage_wanted;
    static constexpr std::string_view name = "salvage_wanted";
    static constexpr std::size_t body_bytes = 4096;

    std::uint64_t request = 0;
    std::uint8_t table = 0;  // 0: no records are wanted
    Bytes from{};            // the first key

    STARLING_FIELDS(request, table, from)
};

// A node's knowledge of the voters after it has read the page.
struct VoterState {
    Bytes electorate{};
    bool has_votes = false;  // its tables hold a voter's memory
    bool can_vote = false;   // on registers and on tasks
    bool has_salvage = false;
    bool is_recovering = false;
    std::vector<NodeId> reached{};  // the voters that seem alive to it
    std::uint64_t round = 0;        // the highest that it has accepted

    STARLING_FIELDS(electorate, has_votes, can_vote, has_salvage, is_recovering, reached, round)
};

struct SalvageRecord {
    Bytes key;
    Bytes value;

    STARLING_FIELDS(key, value)
};

struct SalvageGiven {
    static constexpr Kind kind = Kind::salvage_given;
    static constexpr std::string_view name = "salvage_given";
    static constexpr std::size_t body_bytes = limits::body_bytes;

    std::uint64_t request = 0;
    VoterState state{};
    std::vector<SalvageRecord> records{};  // ascending; none: the table has no more

    STARLING_FIELDS(request, state, records)
};

}  // namespace starling::node
