// Decides when tombstones (tombstones.hpp) are freed. The live member with the lowest id does it.
//
//   a batch that follows all tombstones ──HEADS(purge)──> every member
//     <──HEADS(purged)── how much it has of this origin, and where its own writes end
//   all have the batch, and their writes are here ──> operations with Verb::forget
//
// Invariants:
//   I1  A tombstone is freed only after every write that was concurrent with its delete is here.
//   I2  I1 gives way to a bound on memory: once a round has lasted a minute, the oldest tombstones
//       of registers beyond `registers_max` are freed. Those of counters stay, because sums depend
//       on them.
//   I3  A mesh without tombstones sends nothing.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/moment.hpp"
#include "crdt/messages.hpp"
#include "crdt/origins.hpp"
#include "crdt/retirement.hpp"
#include "crdt/tombstones.hpp"

#include <map>
#include <optional>
#include <set>
#include <vector>

namespace starling::crdt {

class Purge {
public:
    static constexpr std::size_t registers_max = 100'000;

    // Both outlive it.
    Purge(const Origin& own, const Origins& origins, const Tombstones& tombstones)
        : own_(own), origins_(origins), tombstones_(tombstones) {}

    [[nodiscard]] bool is_due(BootTime now) const {
        return tombstones_.size() > 0 && walk_.left == 0 && now >= next_look_;
    }

    // True: a round is to begin, so the caller writes a batch and calls begin().
    [[nodiscard]] bool look(const Membership& all, BootTime now, Effects& out);
    void begin(BootTime now);

    // The response to a member's request.
    [[nodiscard]] Heads response_to(const Heads& request) const;
    void on_response(const NodeId& from, const Heads& response);

    // The next slots whose tombstones may go.
    [[nodiscard]] std::vector<SlotKey> take_ripe(BootTime now);

    [[nodiscard]] std::optional<BootTime> next_deadline() const {
        return walk_.left > 0 ? std::optional(next_step_) : std::nullopt;
    }

private:
    struct Round {
        HeadEntry batch;           // follows all tombstones up to `serial`
        std::uint64_t serial = 0;  // of Tombstones
        BootTime began{};
        std::map<NodeId, std::vector<Dot>> writes{};  // of the members that have the batch
    };

    [[nodiscard]] bool has_confirmed(const Round& round, const NodeId& member) const;

    Origin own_;
    const Origins& origins_;
    const Tombstones& tombstones_;
    std::optional<Round> round_;
    Tombstones::Walk walk_;
    NodeId asked_;  // the last one
    BootTime next_look_{};
    BootTime next_step_{};
};

}  // namespace starling::crdt
