// The ancestry of a shared value tells concurrent values apart where their dots cannot.  It stands
// behind the value in its bytes, and readers of the value pass over it.
//
//   set                 [value]
//   patch, update       [value, {base, clock, the stamps of its fields (field_stamps.hpp)}]
//   conditional write   the same, or [value, {}] if it is no map, with its own dot as `tested`
//   commit of a group   [value, {slot, number of the commit, time}]
//
// Invariants:
//   I1  At most one of `stamps` and `runs` is used.
//   I2  The clock covers every stamp that the value has, or that its writers replaced.
//   I3  An ancestry never makes a value too long: the value goes without it then.
//
// Pure functions, thread safe.
#pragma once

#include "base/fields.hpp"
#include "crdt/dot.hpp"
#include <starling/value.hpp>

#include <cstdint>
#include <string>
#include <vector>

namespace starling::crdt {

// A dot whose origin is told by a hash.  All zero: the base.
struct ShortDot {
    std::uint64_t origin = 0;
    std::uint64_t counter = 0;

    [[nodiscard]] static ShortDot of(const Dot& dot);

    friend auto operator<=>(const ShortDot&, const ShortDot&) = default;

    STARLING_FIELDS(origin, counter)
};

struct FieldStamp {
    std::string field;
    ShortDot dot;

    friend auto operator<=>(const FieldStamp&, const FieldStamp&) = default;

    STARLING_FIELDS(field, dot)
};

struct Ancestry {
    static constexpr std::size_t origins_max = 64;  // of a clock; then the value is a new base

    std::uint64_t base = 0;            // names the value that the first change began with
    std::vector<ShortDot> clock{};     // the last change of each origin; empty: it was set whole
    std::vector<FieldStamp> stamps{};  // of top-level fields, ascending

    std::uint64_t slot = 0;  // of a consumer group; 0: no group wrote the value
    std::uint64_t commit = 0;
    std::uint64_t time_ms = 0;

    Bytes runs{};       // level 16: the stamps of the fields at any depth
    ShortDot tested{};  // level 16: the last conditional write; all zero: none

    // Empty for a value that has none, or a malformed one.
    [[nodiscard]] static Ancestry in(ByteView bytes);

    // The bytes of a value that has this ancestry.
    [[nodiscard]] Bytes behind(const Value& value) const;

    [[nodiscard]] bool covers(const ShortDot& dot) const;
    void cover(const ShortDot& dot);

    STARLING_FIELDS_LATER((base, clock, stamps, slot, commit, time_ms), runs, tested)
};

}  // namespace starling::crdt
