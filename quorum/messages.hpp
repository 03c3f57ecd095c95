// The messages of registers: requests of proposers, votes of voters, and the notice of a decision.
//
//   proposer ── prepare ──> voter ── promise | conflict ──> proposer
//            ── accept  ──>       ── accepted | conflict ──>
//            ── read    ──>       ── read_ok ──>
//            ── purge   ──>
//   whoever ── names_asked ──> voter ── names_told ──> who asked
//
// Every vote names the memory it was cast from.  Every request names the electorate that it means,
// by its epoch: a voter that knows another one does not answer it.  Values: thread safe to read.
#pragma once

#include "base/codec.hpp"
#include "base/ids.hpp"
#include "base/kinds.hpp"
#include "quorum/ballot.hpp"
#include "quorum/electorate.hpp"
#include "quorum/state.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace starling::quorum {

// A register's name on the wire: a letter for what it holds, then the name that a program gave.
inline constexpr std::size_t register_name_bytes = limits::key_bytes + 2;

struct Prepare {
    static constexpr Kind kind = Kind::prepare;
    std::string name;
    Ballot ballot;
    std::vector<OpId> asked{};  // operations whose results the voter may keep aside
    std::uint64_t epoch = 0;

    void encode(Writer& out) const;
    static bool decode(Reader& in, Prepare& message);
};

struct Promise {
    static constexpr Kind kind = Kind::promise;
    std::string name;
    Ballot ballot;
    JournalId journal;
    Ballot accepted;  // zero: nothing
    State state;
    Duration unchanged{};     // of a lease or a decision: how long this voter has kept it so
    Aside aside{};            // what it keeps of the operations asked for
    Forgotten floor{};        // nothing accepted: the name may have come free up to there
    std::uint64_t rules = 0;  // the version of the mesh's rules that this voter accepted

    void encode(Writer& out) const;
    static bool decode(Reader& in, Promise& message);
};

struct Accept {
    static constexpr Kind kind = Kind::accept;
    std::string name;
    Ballot ballot;
    std::uint64_t next_round = 0;  // also promise me this round; 0: no
    State state;
    std::uint64_t epoch = 0;

    void encode(Writer& out) const;
    static bool decode(Reader& in, Accept& message);
};

struct Accepted {
    static constexpr Kind kind = Kind::accepted;
    std::string name;
    Ballot ballot;
    JournalId journal;

    void encode(Writer& out) const;
    static bool decode(Reader& in, Accepted& message);
};

enum class Refusal : std::uint8_t {
    outbid,      // promised to a higher ballot that has its state, or was never used
    busy,        // promised to a higher ballot that may be in flight now
    restarted,   // below what this voter may have promised before it restarted
    table_full,  // this voter keeps no further name
};

struct Conflict {
    static constexpr Kind kind = Kind::conflict;
    std::string name;
    Ballot ballot;  // the one refused
    JournalId journal;
    std::uint64_t round = 0;  // a ballot needs a higher one
    std::uint64_t floor = 0;  // and for any other register at least one above this
    Refusal refusal{};

    void encode(Writer& out) const;
    static bool decode(Reader& in, Conflict& message);
};

struct Read {
    static constexpr Kind kind = Kind::read;
    std::string name;
    Boot boot;
    std::uint64_t sequence = 0;
    std::uint64_t epoch = 0;

    void encode(Writer& out) const;
    static bool decode(Reader& in, Read& message);
};

struct ReadOk {
    static constexpr Kind kind = Kind::read_ok;
    std::string name;
    Boot boot;
    std::uint64_t sequence = 0;
    JournalId journal;
    Ballot accepted;  // zero: nothing
    State state;
    Duration unchanged{};  // as in Promise

    void encode(Writer& out) const;
    static bool decode(Reader& in, ReadOk& message);
};

// Which names are there?  Both texts are names of registers, with their letter.
struct NamesAsked {
    static constexpr Kind kind = Kind::names_asked;
    std::string prefix;      // they begin with it
    std::string after;       // and come behind it; empty: from the first one on
    std::uint64_t most = 0;  // so many at once, 1 to limits::list_entries
    Boot boot;
    std::uint64_t sequence = 0;
    std::uint64_t epoch = 0;
    bool all = false;  // also decisions that closed more than a day ago

    void encode(Writer& out) const;
    static bool decode(Reader& in, NamesAsked& message);
};

struct NamesTold {
    static constexpr Kind kind = Kind::names_told;

    struct Name {
        std::string name;
        Ballot ended{};  // that left nothing under it; zero: something stands there
    };

    Boot boot;
    std::uint64_t sequence = 0;
    JournalId journal;
    std::vector<Name> names;  // ascending
    std::string through;      // up to here these are all; empty: there are no others

    void encode(Writer& out) const;
    static bool decode(Reader& in, NamesTold& message);
};

// From the proposer of these ballots, once all voters accepted them: the names may come free.  It
// uses none of the rounds that it reserved with them.
struct Purge {
    static constexpr Kind kind = Kind::purge;

    struct Name {
        std::string name;
        std::uint64_t round = 0;
    };

    Boot boot;
    std::vector<Name> names;  // at most limits::list_entries
    std::uint64_t epoch = 0;

    void encode(Writer& out) const;
    static bool decode(Reader& in, Purge& message);
};

// To electors: there is a decision to vote on, and to close when its time has passed.
struct DecisionOpened {
    static constexpr Kind kind = Kind::decision_opened;
    std::string name;  // as the program gave it
    Duration remaining{};

    void encode(Writer& out) const;
    static bool decode(Reader& in, DecisionOpened& message);
};

}  // namespace starling::quorum
