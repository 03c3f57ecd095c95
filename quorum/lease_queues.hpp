// At a voter: the nodes that wait for each lease, in the order of their places.
//
//   waiter ── lease_wanted, every second ──> voters ── lease_queue ──> that waiter
//   a voter also sends lease_queue to whoever proposes, and to the first waiter after each accept
//
// Invariants:
//   I1  A queue decides who tries, never who holds. It is in memory only, and a place that is not
//       repeated expires, so a waiter that crashed delays the others by place_kept at most.
//   I2  A node has one place in a queue. It orders its own acquires itself (lease_lines.hpp).
//
// Not thread safe.
#pragma once

#include "base/bounded_fields.hpp"
#include "base/effects.hpp"
#include "quorum/lease.hpp"
#include "quorum/registers.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace starling::quorum {

inline constexpr Duration place_kept = std::chrono::seconds{3};
inline constexpr std::uint64_t place_max = 1ULL << 62U;

struct LeaseWanted {
    static constexpr Kind kind = Kind::lease_wanted;
    std::string name;         // as the program gave it
    std::uint64_t place = 0;  // the lowest comes first; 0: the sender waits no more

    STARLING_BOUNDED_FIELDS(bytes_up_to(name, limits::key_bytes), up_to(place, place_max))
};

struct LeaseQueue {
    static constexpr Kind kind = Kind::lease_queue;
    std::string name;
    std::uint64_t place = 0;  // the receiver's; 0: it has none
    bool is_first = false;
    std::uint64_t last = 0;   // the highest place of another node; 0: none waits
    Duration left{};          // until the lease is free, unless its holder renews it
    SessionId session{};      // the holder, if it is at the receiver
    std::uint64_t round = 0;  // promised for the lease's register

    STARLING_BOUNDED_FIELDS(bytes_up_to(name, limits::key_bytes), up_to(place, place_max), is_first,
                            up_to(last, place_max),
                            up_to(left, taken_after(limits::lease_term_max)), session,
                            up_to(round, limits::round_max))
};

class LeaseQueues {
public:
    // The registers outlive it.
    explicit LeaseQueues(const Registers& registers) : registers_(registers) {}

    void on_wanted(const NodeId& from, const LeaseWanted& message, BootTime now, Effects& out);

    // Both take the name of any register. A proposer learns of a queue before its promise arrives.
    void before_prepare(const NodeId& from, const std::string& register_name, BootTime now,
                        Effects& out);
    void after_accept(const NodeId& from, const std::string& register_name, BootTime now,
                      Effects& out);

private:
    struct Waiter {
        std::uint64_t place = 0;
        BootTime until{};
    };

    using Queue = std::map<NodeId, Waiter>;

    // Without the places that have expired. Null: nobody waits, or this node does not vote.
    [[nodiscard]] Queue* current(std::string_view name, BootTime now);
    [[nodiscard]] static std::optional<NodeId> first_of(const Queue* queue);
    void tell(const NodeId& node, std::string_view name, const Queue& queue, BootTime now,
              Effects& out) const;

    const Registers& registers_;
    std::map<std::string, Queue, std::less<>> queues_;
};

}  // namespace starling::quorum
