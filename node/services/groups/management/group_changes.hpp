// An operator's changes to a group: reset, remove, requeue or drop dead letters, and acknowledge
// an event without a delivery.
//
//   request ──> its records, one after the other: read, change, write ──all committed──> response
//                            ^───── another writer was first ─────┘
//
// Invariants:
//   I1  Every request is answered once. After an error, some records may have been changed.
//   I2  A reset takes effect with one write, that of the group.
//
// Not thread safe.
#pragma once

#include "node/calls/groups.hpp"
#include "node/calls/state.hpp"
#include "node/services/groups/delivery/consumer_liveness.hpp"
#include "node/services/groups/delivery/group_deliveries.hpp"
#include "node/services/groups/management/letter_times.hpp"
#include "node/services/groups/records/group_records.hpp"

#include <cstdint>
#include <deque>
#include <list>
#include <optional>
#include <span>
#include <string>

namespace starling::node {

struct GroupChange {
    enum class Action : std::uint8_t { reset, remove, requeue_all, requeue, drop, finish };

    CallId call;
    Action action{};
    std::string group;
    std::uint64_t since_ms = 0;  // reset
    std::string type{};          // finish: of the group, if it has to be created
    SubjectPlace event{};        // requeue, drop and finish; its subject in an ordered group
    std::uint32_t spread = 0;    // of that event
    std::uint64_t published_ms = 0;
};

class GroupChanges {
public:
    static constexpr int attempts = 16;  // at one record that others change, too

    GroupChanges(GroupContext& context, const ConsumerLiveness& liveness)
        : context_(context), liveness_(liveness) {}

    void begin(GroupChange change, BootTime now);
    void on_tick(const Turn& turn);
    bool on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records, const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    struct Running : GroupChange {
        BootTime waits_until{};  // for consumers that are just leaving a group to be removed
        bool is_group_done = false;
        std::deque<std::uint32_t> slots{};  // still to be changed
        bool is_writing = false;
        std::uint32_t events = 0;    // changed so far
        std::uint32_t in_write = 0;  // changed by the write under way
        int tries = 0;
        std::optional<Error> error{};
        std::optional<LetterTimes> times{};  // reset
        std::uint64_t reading = 0;           // the tag of the read under way
        std::uint32_t dated = 0;             // slots whose dead letters have their times
    };

    // Returns whether the change goes on.
    [[nodiscard]] bool advance(Running& change, const Turn& turn);
    // False: it has begun a read or a write, or has set the error.
    [[nodiscard]] bool prepare_reset(Running& change, const GroupRecord& group, Effects& out);
    [[nodiscard]] std::optional<GroupWrite> slot_write(Running& change, const GroupRecord& group,
                                                       Effects& out) const;
    [[nodiscard]] std::size_t consumers_of(const GroupRecord& group, BootTime now) const;
    void write(Running& change, GroupWrite write);
    void on_written(Running& change, Effects& out);

    GroupContext& context_;
    const ConsumerLiveness& liveness_;
    std::list<Running> changes_;
    std::uint64_t reads_ = 0;
};

}  // namespace starling::node
