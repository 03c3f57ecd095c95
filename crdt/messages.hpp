// What stores say to each other.
//
//   writer ── batches(live) ──> links ──> their links ...        flooded, each node forwards once
//   writer ── batches(direct) ──> links                          its links are all members
//
//   a ── heads(reconcile) ──> b      roots differed: a says how far it has every origin of a range
//   a <── heads(answer) ── b         where b is ahead in that range, maybe nowhere
//   a ── want ──> b                  ranges, few at a time
//   a <── batches(stored) ── b       one frame per range: as much as fits; a asks on from there
//
//   writer ── heads(confirm) ──> links           for a write that waits for copies
//   writer <── copies ── link
//
//   a ── heads(compare) ──> everybody            a's past origins: may they retire?
//   a <── heads(same) ── whoever has them exactly so
//
// Values; views into a frame live as long as the frame does.
#pragma once

#include "base/kinds.hpp"
#include "base/limits.hpp"
#include "crdt/batch.hpp"
#include "crdt/dot.hpp"

#include <cstdint>
#include <optional>
#include <vector>

namespace starling::crdt {

// live: new, to be forwarded.  stored: out of a log, asked for.  direct: new, from its writer to
// everybody; whom it misses all the same learns of it as roots differ.
enum class Freshness : std::uint8_t { stored = 0, live = 1, direct = 2 };

struct Batches {
    static constexpr Kind kind = Kind::batches;

    Freshness freshness{};
    std::vector<SealedBatch> batches;
    // The volatile write of the batches' origin that their events follow. A log does
    // not store it, so a node that serves its log names the last one that it has reached.
    std::uint64_t volatile_write = 0;

    void encode(Writer& out) const;
    static bool decode(Reader& in, Batches& out);
};

// Counters from..to of an origin, both included.
struct Range {
    Origin origin;
    std::uint64_t from = 0;
    std::uint64_t to = 0;

    friend bool operator==(const Range&, const Range&) = default;
};

struct Want {
    static constexpr Kind kind = Kind::want;

    std::vector<Range> ranges;
    bool evidence = false;    // what is stored of them is enough
    std::uint64_t bytes = 0;  // level 16: of each response, which has one batch at least; 0: any

    void encode(Writer& out) const;
    static bool decode(Reader& in, Want& out);
};

enum class Purpose : std::uint8_t {
    answer = 0,  // this far I have them, and nowhere else in this range am I ahead of you
    reconcile =
        1,  // and of the origins after `after` up to `through` no others: where are you ahead?
    confirm = 2,              // tell me when you hold this durably
    answer_of_caught_up = 3,  // an answer of who has caught up with its mesh (catch_up.hpp)
    compare = 4,  // and of the origins after `after` up to `through` no others: have you the same?
    same = 5,     // yes, exactly these (retirement.hpp)
    purge = 6,    // level 16: do you have this batch of mine? (purge.hpp)
    purged = 7,   // level 16: this is how far I have your origin and my own
};

[[nodiscard]] constexpr bool is_answer(Purpose purpose) {
    return purpose == Purpose::answer || purpose == Purpose::answer_of_caught_up;
}

struct Heads {
    static constexpr Kind kind = Kind::heads;

    Purpose purpose{};
    std::optional<Origin> after;
    std::optional<Origin> through;
    std::vector<HeadEntry> entries;  // origins ascending

    void encode(Writer& out) const;
    static bool decode(Reader& in, Heads& out);
};

// Everything of the origin up to the counter is durable at the sender.
struct Copies {
    static constexpr Kind kind = Kind::copies;

    Origin origin;
    std::uint64_t counter = 0;

    void encode(Writer& out) const;
    static bool decode(Reader& in, Copies& out);
};

}  // namespace starling::crdt
