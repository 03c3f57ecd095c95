// A voter stores these records in Table::meta. acceptor.hpp has their invariants.
//
// Values: thread safe.
#pragma once

#include "base/bounded_fields.hpp"
#include "base/limits.hpp"
#include "quorum/acceptor.hpp"

#include <cstdint>

namespace starling::quorum {

struct Ceiling {
    std::uint64_t round = 0;

    STARLING_FIELDS(round)
};

struct FreedFloor {
    Forgotten floor;

    void encode(Writer& out) const {
        out.list(2);
        out.uint(floor.all);
        out.uint(floor.named);
    }

    static bool decode(Reader& in, FreedFloor& freed) {
        freed.floor.all = in.uint(limits::round_max);
        freed.floor.named = in.uint(limits::round_max);
        return in.ok();
    }
};

struct Memory {
    JournalId id;
    std::uint64_t round = 0;  // up to there it knows nothing of results that left their windows

    STARLING_BOUNDED_FIELDS(id, up_to(round, limits::round_max))
};

}  // namespace starling::quorum
