// Writes that have an id of their own: repeating one has no second effect.
//
//   write under an id ── new ──> a batch that names it ──> every node that gets it remembers it
//                     ├─ known, with the same contents ──> the version of the first write
//                     └─ known, with others ──> id_differs
//
// An id counts for an hour, and with the keys and verbs of its write: the same id may stand for a
// write of another key.
//
// A hold (id_holds.hpp) extends that hour. Snapshots carry ids and holds.
//
// The id of a message is also remembered after its hour, with the time of its sending. A twin that
// a long partition has held back is then recognized, while a new write may use the id again.
//
// Invariants:
//   I1  This node knows an id for `kept_for` and while it is held, over restarts too, however many
//       there are.
//   I2  Two nodes that have not met may both take an id: then both writes count.
//   I3  An id from a snapshot counts only once this node has its write, and identifies no twin.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/moment.hpp"
#include "base/records.hpp"
#include "crdt/batch.hpp"
#include "crdt/id_holds.hpp"
#include "crdt/id_table.hpp"
#include "crdt/origins.hpp"

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

namespace starling::crdt {

// A write under an id, told by its contents.
struct IdentifiedWrite {
    std::uint64_t name = 0;     // of the id, with the keys and verbs
    std::uint64_t imprint = 0;  // of the values and amounts

    static IdentifiedWrite of(std::string_view id, const std::vector<Operation>& operations);
};

class GivenIds {
public:
    static constexpr std::chrono::milliseconds kept_for = std::chrono::hours{1};
    static constexpr std::size_t past_messages_max = 65'536;  // whose hour has ended
    static constexpr std::size_t past_commits_max = 262'144;  // the same, of lasting_id.hpp
    static constexpr std::size_t expired_at_once = 1024;

    // How far a snapshot has read.
    struct Cursor {
        std::uint64_t next = 0;
        std::optional<std::uint64_t> end;
        std::optional<std::uint64_t> last_overdue;
        std::optional<IdHolds::Hold> last_hold;
        bool has_holds = false;  // all of them
    };

    // `origins` outlives it.
    GivenIds(const RecordSource& records, const Origins& origins);

    // Nothing: this node heard of no write under it.
    [[nodiscard]] std::optional<GivenId> find(const IdentifiedWrite& write) const;

    // The first write of which this one, made at another node at that time, is a twin; or nothing.
    [[nodiscard]] std::optional<GivenId> first_twin(const IdentifiedWrite& write,
                                                    std::uint64_t written_ms) const;

    // A write took effect; `version`: of its last operation.
    void note(const Section& write, const Dot& version, WallTime now, Effects& out,
              std::uint64_t written_ms = 0);

    [[nodiscard]] const IdHolds& holds() const { return holds_; }

    void release(std::uint64_t holder, Effects& out);

    // Old ids go as new ones come. A node that refuses writes must free them too, unless they are
    // so few that the next write does it.
    void on_tick(Moment now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    // The next ids and holds for a snapshot; empty after the last.
    [[nodiscard]] Bytes give(Cursor& cursor, WallTime now) const;
    void take(ByteView given, WallTime now, Effects& out);

private:
    [[nodiscard]] std::optional<GivenId> current(std::uint64_t name) const;
    void add(const GivenId& id, Effects& out);
    void forget(std::uint64_t name, Effects& out);
    // True: more are due.
    bool expire(std::uint64_t now_ms, Effects& out);
    void retire(const GivenId& id, Effects& out);

    const Origins& origins_;
    // A name is in at most one of these four.
    IdTable recent_;
    std::map<std::uint64_t, GivenId> overdue_;  // held beyond their hour
    IdTable past_commits_;
    IdTable past_messages_;  // they only identify twins
    IdHolds holds_;
    BootTime expiry_due_{};
};

}  // namespace starling::crdt
