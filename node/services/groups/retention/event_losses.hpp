// The events that this node has deleted before a group handled them.
//
//   deletion ──record()──> a loss, in the same commit ──> the slot's owner reads the events from a
//                                                         peer, or commits a gap event about them
//
// A loss is local, because another node may still have the events. It ends when the slot's record
// shows that the events were handled or reported, whichever node wrote that.
//
// Invariants:
//   I1  A gap event is committed together with the marks of the losses that it counts, so no other
//       owner counts them again.
//   I2  A count can be too high, but never too low: it includes the events that were in flight.
//   I3  A slot has at most `per_slot` losses. Older ones are merged.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/records.hpp"
#include "crdt/stored_event.hpp"
#include "node/services/groups/records/group_records.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

struct LostEvents {
    std::uint64_t count = 0;
    std::uint64_t from_ms = 0;  // when the first of them was published, and the last
    std::uint64_t to_ms = 0;

    void add(const LostEvents& more);

    // The data of a gap event.
    [[nodiscard]] Value data() const;

    STARLING_FIELDS(count, from_ms, to_ms)
};

// Holds the parts of an event that decide which groups need it.
struct EventFacts {
    Floor place;
    std::string type;
    std::uint64_t subject = 0;  // in an ordered group
    std::uint64_t time_ms = 0;
    LostEvents weight;  // a gap event stands for the events that it counts
    std::uint32_t spread = 0;

    [[nodiscard]] static EventFacts of(const crdt::StoredEvent& event);
};

// Deleted events of one slot, type and origin.
struct Loss {
    std::uint32_t slot = 0;
    std::uint64_t type = 0;   // its hash
    std::uint64_t first = 0;  // counter
    Floor last;
    LostEvents events;

    [[nodiscard]] static Loss of(const EventFacts& event, std::uint32_t slot);

    STARLING_FIELDS(slot, type, first, last, events)
};

// How many of the events are neither handled nor reported. `reset` is that of the group.
[[nodiscard]] std::uint64_t unsettled(const Loss& loss, const SlotRecord& slot,
                                      std::uint64_t reset);

// I1. Adds a gap event about the unsettled losses of the slot to its next record. Returns when
// the last of those events was published, or 0.
std::uint64_t report_losses(SlotRecord& next, const GroupPlace& place, std::span<const Loss> losses,
                            WallTime now);

class EventLosses {
public:
    static constexpr std::size_t per_slot = 32;

    struct OfGroup {
        std::uint64_t reset = 0;
        std::vector<Loss> losses;  // the oldest first

        STARLING_FIELDS(reset, losses)
    };

    using Groups = std::map<std::string, OfGroup, std::less<>>;

    explicit EventLosses(const RecordSource& records);

    // The losses of one deletion are collected here, and record() then stores them.
    static void collect(Groups& into, const std::string& group, std::uint64_t reset,
                        const Loss& loss);
    void record(const Groups& deleted, Effects& out);

    // Takes over the losses of a peer where they are more than this node's in the same range.
    void inherit(const std::string& group, const OfGroup& of_peer, Effects& out);

    // Forgets the losses for which `is_over` holds.
    void settle(const std::string& group,
                const std::function<bool(const Loss&, std::uint64_t reset)>& is_over, Effects& out);

    [[nodiscard]] std::span<const Loss> of(std::string_view group, std::uint64_t reset) const;

    [[nodiscard]] const Groups& all() const { return groups_; }

    // Since the node started.
    [[nodiscard]] std::uint64_t recorded() const { return recorded_; }

private:
    [[nodiscard]] OfGroup& current(const std::string& group, std::uint64_t reset);
    void store(const std::string& group, Effects& out);

    Groups groups_;
    std::uint64_t recorded_ = 0;
};

[[nodiscard]] std::uint64_t count_of(std::span<const Loss> losses);

}  // namespace starling::node
