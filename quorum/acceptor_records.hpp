// A voter stores these records in Table::meta. acceptor.hpp has their invariants.
//
// Values: thread safe.
#pragma once

#include "base/limits.hpp"
#include "quorum/acceptor.hpp"

#include <cstdint>

namespace starling::quorum {

struct Ceiling {
    std::uint64_t round = 0;

    void encode(Writer& out) const {
        out.list(1);
        out.uint(round);
    }

    static bool decode(Reader& in, Ceiling& ceiling) {
        ceiling.round = in.uint();
        return in.ok();
    }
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

    void encode(Writer& out) const {
        out.list(2);
        out.id(id);
        out.uint(round);
    }

    static bool decode(Reader& in, Memory& memory) {
        memory.id = in.id<JournalId>();
        memory.round = in.uint(limits::round_max);
        return in.ok();
    }
};

}  // namespace starling::quorum
