// How a service takes part in writes without the state service knowing it.
//
// A service adds its hooks in its constructor.  The state service calls the event checks whose
// prefix matches, in the order of registration, and rejects the write with the first error.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/hash.hpp"
#include "crdt/store.hpp"
#include "node/kit/cause_log.hpp"
#include "node/kit/pools.hpp"
#include "node/kit/turn.hpp"
#include <starling/error.hpp>
#include <starling/state.hpp>
#include <starling/value.hpp>

#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace starling {
struct GroupInfo;
}

namespace starling::node {

struct AgreedCopy;

// Validates an event before it is published.
struct EventHook {
    std::string_view prefix;  // of the event's type
    Result<void> (*check)(std::string_view type, const Value& contents,
                          std::string_view agent) = nullptr;
};

// Returns the operations that are written together with the replica of a strict key, or nothing if
// the replica has to wait.
struct CopyHook {
    std::string_view prefix;  // of the key; at most one hook matches a key
    std::function<std::optional<std::vector<crdt::Operation>>(AgreedCopy& copy, const Turn& turn)>
        operations;
};

// Hears every change of a key, in the order of delivery.
struct ChangeHook {
    std::string_view prefix;  // of the key
    std::function<void(const crdt::Change& change, const Turn& turn)> on_change;
};

// Identifies a value that a group has committed, whichever node writes it.
struct CommittedSet {
    std::uint64_t time_ms = 0;
    std::uint64_t hash = 0;

    [[nodiscard]] static CommittedSet of(std::uint64_t time_ms, std::uint64_t commit,
                                         std::string_view key, ByteView value) {
        return {time_ms, short_hash(value, short_hash(view_of(key), commit))};
    }

    friend auto operator<=>(const CommittedSet&, const CommittedSet&) = default;
};

// The queues of the tasks that have an order key (services/owned/task_orders.hpp).
struct OrderHook {
    using Joined = std::function<void(bool has_joined, const Turn& turn)>;

    struct Place {
        TaskId task;
        std::uint32_t life = 0;
        std::uint64_t offered_ms = 0;
        bool is_requeued = false;  // it goes before the waiting tasks that were offered later
    };

    // `waiters` are the tasks that will wait for this one.
    std::function<std::optional<Error>(const std::string& key, const TaskId& task,
                                       std::span<const TaskId> waiters, const Turn& turn)>
        refusal;
    // Requests for one key take effect in their order.
    std::function<void(const std::string& key, const Place& place, Joined joined, const Turn& turn)>
        join;
    // The task whose turn it is, according to this node's replica.
    std::function<std::optional<TaskId>(const std::string& key, const Turn& turn)> first;
    // For a voter: the cycle in which this task waits for its turn, if the task has to end. The
    // first call begins a search, which makes the task due once it has found one.
    std::function<std::vector<TaskId>(const TaskId& task, const std::string& key,
                                      std::uint64_t since_ms, BootTime now)>
        deadlock_of;
};

struct WriteHooks {
    std::vector<EventHook> events;
    std::vector<CopyHook> copies;
    std::vector<ChangeHook> changes;
    std::vector<std::function<PoolUse()>> pools;
    // Adds to a listed conflict how far it has been escalated.
    std::function<void(Contest& contest, const Turn& turn)> describe_conflict;
    // Why the event log takes no further event of a type.
    std::function<std::optional<Error>(std::string_view type)> no_room_for_event;
    // Adds the events that this node has deleted, and that the group has not been told of yet.
    std::function<void(GroupInfo& group)> add_losses;
    // Records that the events of these gaps may be lost, because no peer that responds has them.
    std::function<void(std::span<const crdt::EventGap> gaps, const Turn& turn)> give_up_events;
    // Gives the reservations of a node that leaves for ever to a voter. True: that is done.
    std::function<bool(const Turn& turn)> hand_over;
    // The mark of what the local run of a task has emitted, for its result (position.hpp).
    std::function<Bytes(const TaskId& task)> output_of;
    // If the call of this turn comes from the handler of a delivery, keeps the id of this write
    // until the group has committed the delivered events. It must precede the write.
    std::function<void(const crdt::IdentifiedWrite& write, const Turn& turn)> hold_id;
    OrderHook orders;

    // The handlers of this node that set keys in the latest commits of their groups.
    std::map<CommittedSet, Cause> set_causes;

    // Of the pools that have a limit.
    [[nodiscard]] std::vector<PoolUse> pool_uses() const {
        std::vector<PoolUse> uses;
        for (const auto& use : pools) {
            if (PoolUse pool = use(); pool.size > 0) uses.push_back(std::move(pool));
        }
        return uses;
    }
};

}  // namespace starling::node
