// What a ballot decides for a register: its contents and the results of its latest operations.
//
// Invariants:
//   I1  version <= the round of the ballot that carries the state, and it rises with each change; a
//       fresh register starts within its creating round.  So no version ever stands for two
//       contents, and one serves as compare-and-set token, fence and guard against recreation.
//   I2  An operation id is applied at most once while its result is remembered: in the window, or
//       by the voters (I6).  What nobody remembers is answered `expired`, never guessed.
//   I3  A settled operation that was not applied is remembered as cancelled, and never applied
//       later; so is one that was tried elsewhere before and is refused here.
//   I4  The window keeps at most limits::register_window results.
//   I5  What does no harm when it is done again (is_repeatable) takes no place in the window.
//   I6  A result leaves the window only from a state that was chosen.  Whoever accepts a state
//       keeps what is leaving with it (kept_results.hpp): every majority can tell it.
//   I7  Removals make multiples of 64 as versions, and no other change does.  So an absent register
//       knows the version of a removal when it sees one, also when its name came free since.
//   I8  An operation that may have been applied before the name came free is answered `expired`,
//       whether the name is free or made again.
//   I9  An operation that meets a transaction's intent is refused as `held`, and nothing remembers
//       that, so that its proposer can try it again (proposer.hpp).
//
// Everything here is a pure function of state and operation.  Not thread safe.
#pragma once

#include "quorum/operation.hpp"

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace starling::quorum {

// The result of one operation, kept until its stream is done with it.
struct Entry {
    OpId id;
    std::uint64_t done_below = 0;
    bool cancelled = false;
    std::uint64_t version = 0;  // the one it made
    std::uint64_t round = 0;    // in which it was added: rounds rise along the chain of states

    friend bool operator==(const Entry&, const Entry&) = default;

    void encode(Writer& out) const;
    static bool decode(Reader& in, Entry& entry);
};

void encode_entries(Writer& out, const std::vector<Entry>& entries);
void decode_entries(Reader& in, std::vector<Entry>& entries, std::size_t max);

// Whether the entry says that nobody asks for this operation any more.
[[nodiscard]] bool is_past(const OpId& id, const Entry& entry);

// Up to which rounds names came free, and with them the results that they held.
struct Forgotten {
    std::uint64_t all = 0;
    std::uint64_t named = 0;  // of operations that clients named

    friend bool operator==(const Forgotten&, const Forgotten&) = default;
};

struct State {
    Snapshot snapshot;
    std::vector<Entry> window;
    Forgotten forgotten;  // before the name was made
    std::vector<Entry> leaving{};
    std::uint64_t aside = 0;  // highest round of an entry that left the window; 0: none did

    friend bool operator==(const State&, const State&) = default;

    void encode(Writer& out) const;
    static bool decode(Reader& in, State& state);
};

// Who applies, in which round, and when by the clock that people read.
struct Stamp {
    std::uint64_t round = 0;
    NodeId node;
    std::uint64_t wall_ms = 0;
    Duration unchanged{};  // how long a voter has kept the contents as they are, at least
    bool is_full = false;  // the voters have no room for a larger value
};

// Whether a full voter refuses this change of contents.
[[nodiscard]] bool grows(const Snapshot& before, const Snapshot& after);

// Results that left the window, as voters keep them.
struct Aside {
    std::vector<Entry> entries;
    std::uint64_t dropped = 0;  // highest round of one that they kept no longer

    void add(const Entry& entry);
};

struct Result {
    Outcome outcome = Outcome::not_applied;
    Reason reason = Reason::none;
    std::uint64_t version =
        0;                 // applied: the version it made, even if long ago; else the current one
    bool changed = false;  // this application changed the state
};

// Whether a removal made this version (I7).
[[nodiscard]] bool is_removal(std::uint64_t version);

// Whether the round leaves room for one more version (I1).
[[nodiscard]] bool has_room(const State& state, std::uint64_t round);

using IsRemoved = std::function<bool(const NodeId& node)>;

// Makes room in the window. The results of removed nodes leave too, because no later result of
// theirs will replace them.  REQUIRES: the state was chosen (I6).
void set_aside(State& state, const IsRemoved& is_removed = {});

// Whether it has more results than it should.  If it was not chosen, it is proposed as it is.
[[nodiscard]] bool is_crowded(const State& state);

// Whether the operation may have a result already, of another attempt; and under which id.
[[nodiscard]] bool may_be_remembered(const Operation& operation);
[[nodiscard]] const OpId& remembered_id(const Operation& operation);

// Whether applying it once more leaves what its holder or elector was told.
[[nodiscard]] bool is_repeatable(const Change& change);

// Applies one operation.  REQUIRES: has_room(state, stamp.round), and that a majority of the voters
// was asked for `aside` if it needs that.
[[nodiscard]] Result apply(State& state, const Operation& operation, const Stamp& stamp,
                           const Aside& aside = {});

}  // namespace starling::quorum
