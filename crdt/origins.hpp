// How far this node has every origin: the version vector, with the head of each hash chain.
//
//   advance(batch)      the vector's entry moves on; never back, never over a gap
//   freeze(origin)      two batches for one dot were seen: the entry never moves again
//   retire(...)         everybody has all of some origins: their entries go (retirement.hpp)
//
// Invariants:
//   I1  An entry covers counters 1 .. counter without a gap.
//   I2  root() is the sum over all entries of hash(origin, counter, chain), modulo 2^64.
//   I3  Delivering untold() implies, through the batches' own dependencies, everything delivered
//       here since this node's last batch, whichever of its origins wrote that batch.
//   I4  An origin without an entry is retired, and all of it covered, if a later one of its node
//       says so (Head::retired).  So equal entries mean the same retired origins.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/hash_index.hpp"
#include "base/hlc.hpp"
#include "base/invariants.hpp"
#include "base/records.hpp"
#include "crdt/batch.hpp"
#include "crdt/dot.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

namespace starling::crdt {

// Up to which boot a node's origins are retired, and where the last of them ended.
struct Retired {
    Boot boot;
    std::uint64_t counter = 0;

    friend auto operator<=>(const Retired&, const Retired&) = default;
};

struct Head {
    std::uint64_t counter = 0;
    Hash256 chain;
    HybridTime time;          // the latest of a batch, of origins it retired too
    std::uint64_t bytes = 0;  // all that ever came into the log here, of origins it retired too
    std::uint64_t told = 0;   // batches of this node when the entry moved last
    bool frozen = false;
    std::uint64_t from = 1;  // earlier batches are not stored
    Retired retired{};       // by this origin
    HybridTime order{};      // the greatest Batch::order, of origins it retired too

    friend bool operator==(const Head&, const Head&) = default;
};

// Origins ascending.
using HeadMap = std::map<Origin, Head>;

// Up to which counter these heads cover an origin: counter_max when it is retired.
[[nodiscard]] std::uint64_t reach_of(const HeadMap& heads, const Origin& origin);

[[nodiscard]] HeadEntry entry_of(const Origin& origin, const Head& head);

class Origins {
public:
    // Reads Table::heads back.
    Origins(const Origin& own, const RecordSource& records);

    [[nodiscard]] const Head* find(const Origin& origin) const;
    [[nodiscard]] std::uint64_t counter_of(const Origin& origin) const;

    [[nodiscard]] bool is_frozen(const Origin& origin) const;

    // It has no entry, and gets none again.
    [[nodiscard]] bool is_retired(const Origin& origin) const;

    [[nodiscard]] bool covers(const Dot& dot) const {
        return counter_of(dot.origin) >= dot.counter || is_retired(dot.origin);
    }

    // Whether the write itself came here, or will never come.  Of a retired origin one that its
    // disk lost never was in it; where the last one ended is known, and of older ones nothing.
    [[nodiscard]] bool has_seen(const Dot& dot) const;

    [[nodiscard]] const HeadMap& all() const { return heads_; }

    [[nodiscard]] std::uint64_t root() const { return root_; }

    // The greatest Batch::rank() of all that this node has applied.
    [[nodiscard]] HybridTime rank() const { return rank_; }

    // All that ever came into the log.
    [[nodiscard]] std::uint64_t log_bytes() const { return log_bytes_; }

    // At most limits::origins; beyond, nodes that have earlier ones get a new one, to retire them.
    [[nodiscard]] bool has_room_for(const Origin& origin) const;

    // REQUIRES: the batch follows the entry.  log_bytes: what the batch adds to the log.
    void advance(const Batch& batch, const Hash256& chain, std::uint64_t log_bytes, Effects& out);
    void freeze(const Origin& origin, Effects& out);
    // The state of somebody who has the origin this far came here.  `batches` stay at that node.
    // REQUIRES: the entry is behind it, and not frozen.
    void jump(const Origin& origin, const Head& to, Effects& out);
    // Batches of the origin up to here are not stored any longer.
    void forget_batches(const Dot& last, Effects& out);

    // Drops the entries of a node up to `last`, except frozen ones, as its origin `by` says.  Gives
    // what they were.  REQUIRES: `by` has an entry.
    std::vector<Dot> retire(const Origin& by, const Retired& last, Effects& out);
    // Entries that the batch, which retires origins of its node, passes over or ends elsewhere:
    // they went another way here.
    [[nodiscard]] std::vector<Origin> strays(const Batch& batch) const;
    // Earlier origins of this node, the oldest first, up to one that forked.
    [[nodiscard]] std::vector<HeadEntry> past(std::size_t most) const;

    // What a batch needs that is not delivered here and still may be; nothing when it can be
    // applied.
    [[nodiscard]] std::optional<Dot> missing(const Batch& batch) const;

    // Dependencies of this node's next batch.
    [[nodiscard]] std::vector<Dot> untold() const;

    // The newest origin of this node before the present one, and where it ended.
    [[nodiscard]] std::optional<Dot> lineage() const;

    void check(Invariants& found) const;

private:
    void store(const Origin& origin, const Head& head, Effects& out) const;
    void note_told(const Batch& batch);

    [[nodiscard]] Head& make(const Origin& origin);

    Origin own_;
    HeadMap heads_;
    HashIndex<Origin, Head*> index_;  // of heads_, which keeps its nodes where they are
    std::set<Origin> untold_;
    std::uint64_t told_ = 0;  // batches of this node, all its origins together
    std::uint64_t root_ = 0;
    HybridTime rank_;
    std::uint64_t log_bytes_ = 0;
};

}  // namespace starling::crdt
