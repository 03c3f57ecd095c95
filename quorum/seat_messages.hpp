// The messages with which the voters change.
//
//   any node ── electorate ──> a node that may know an older one, and that replies with a newer one
//   any node ── seats (asks) ──> voter or spare ── seats ──> the node that asked
//   voter ── compare ──> seated voters ── compared ──> that voter
//
// Values: thread safe to read.
#pragma once

#include "base/bounded_fields.hpp"
#include "base/codec.hpp"
#include "base/ids.hpp"
#include "base/kinds.hpp"
#include "quorum/ballot.hpp"
#include "quorum/electorate.hpp"
#include "quorum/kept_results.hpp"
#include "quorum/messages.hpp"
#include "quorum/state.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace starling::quorum {

struct ElectorateNews {
    static constexpr Kind kind = Kind::electorate;
    Electorate electorate;  // the latest that the sender knows

    STARLING_BOUNDED_FIELDS(electorate)
};

// A voter's report to a node that changes the electorate, or that takes a seat.
struct Handover {
    bool settled = false;       // as far as this voter is concerned, a vacant seat may be taken
    Forgotten floor;            // up to where names came free
    std::uint64_t ceiling = 0;  // below it are all rounds
    std::uint64_t round = 0;    // the highest accepted
    bool keeps_tasks = false;   // it also votes on tasks that have a key
    bool may_shrink = false;    // as far as this voter is concerned, seats may be removed

    void encode(Writer& out) const;
    static bool decode(Reader& in, Handover& handover);
};

struct Seats {
    static constexpr Kind kind = Kind::seats;
    Electorate electorate;               // the latest that the sender knows
    bool asks = false;                   // it wants to be told, also if that is the latest
    std::optional<Handover> handover{};  // of a voter that sits
    std::optional<JournalId> journal{};  // of a node that does not vote

    void encode(Writer& out) const;
    static bool decode(Reader& in, Seats& message);
};

// One page of a voter's walk (walk.hpp).
struct Compare {
    static constexpr Kind kind = Kind::compare;

    struct Name {
        std::string name;
        Ballot accepted;

        STARLING_BOUNDED_FIELDS(bytes_up_to(name, register_name_bytes), accepted)
    };

    Boot boot;
    std::uint64_t sequence = 0;
    std::uint64_t epoch = 0;
    std::uint64_t ceiling = 0;          // the receiver promises every name up to this round
    std::uint64_t dropped = 0;          // results up to this round may be forgotten
    std::vector<Name> names{};          // at most limits::list_entries
    std::vector<KeptResult> results{};  // for the receiver to store; as many at most

    STARLING_BOUNDED_FIELDS(boot, sequence, up_to(epoch, limits::round_max),
                            up_to(ceiling, limits::round_max), up_to(dropped, limits::round_max),
                            up_to(names, limits::list_entries),
                            up_to(results, limits::list_entries))
};

struct Compared {
    static constexpr Kind kind = Kind::compared;
    Boot boot;
    std::uint64_t sequence = 0;
    JournalId journal;
    std::vector<std::uint64_t> different{};  // indexes of the names that have another ballot here

    void encode(Writer& out) const;
    static bool decode(Reader& in, Compared& message);
};

}  // namespace starling::quorum
