// The events that groups emit: made from what a handler returned, and added to this node's log
// from the replicas of the slots' records.
//
//   record ──outputs 7, 8──> 6 was the last one here ──> events
//                            4 was ──> they wait for 5 and 6, which others are asked for
//                                                      (node/services/events/event_exchange.hpp)
//
// Invariants:
//   I1  Outputs of a slot become events in their order, each once.
//   I2  What nobody can give is passed over in the end.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "node/kit/cause_log.hpp"
#include "node/kit/turn.hpp"
#include "node/services/groups/records/group_records.hpp"
#include <starling/event.hpp>
#include <starling/group.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

namespace starling::node {

// The events of one delivery, from which the ids of its outputs are derived.
struct HandledEvents {
    std::string_view group;
    std::uint64_t reset = 0;
    const std::vector<std::optional<CloudEvent>>& events;  // some may be gone
    Cause output_step{};  // none: a reaction to the output follows from the first event
};

// Makes an output name its step, unless it is so large that the limit of outputs is near.
void name_step_of(GroupOutput& output, const HandledEvents& handled);

// Its id comes from what was handled: whoever gives it out again gives out the same event.
[[nodiscard]] GroupOutput output_of(const Value& data, const HandledEvents& handled,
                                    const GroupOptions& options, WallTime now);

class GroupOutputs {
public:
    // Earlier copies may be on their way: so long nobody is asked.
    static constexpr Duration copy_awaited = std::chrono::milliseconds{200};
    static constexpr std::size_t waiting_most = 4096;  // of a slot; those beyond are asked for

    explicit GroupOutputs(crdt::Store& store) : store_(store) {}

    // The record of a slot, as it was agreed on.
    void take(const GroupPlace& place, const SlotRecord& record, const Turn& turn);

    // The record of a mailbox's slot was deleted, which ends its stream.
    void forget(const GroupPlace& place, const SlotRecord& deleted, Effects& out);

    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    struct Waiting {
        std::map<std::uint64_t, crdt::StoredEvent> outputs;  // by number
        std::uint64_t last = 0;  // the highest number that a record told of
        BootTime since{};
        std::optional<crdt::EventGap> asked;
    };

    void begin(const Turn& turn);
    void release(const crdt::Origin& stream, Waiting& waiting, const Turn& turn);

    crdt::Store& store_;
    std::map<crdt::Origin, Waiting> waiting_;
    bool has_begun_ = false;
};

}  // namespace starling::node
