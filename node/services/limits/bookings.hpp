// The reservations that this node has granted, in the order of their grants, and found by key.
//
// Invariants:
//   I1  Serial numbers are consecutive, so they are also the keys of the journal's records.
//   I2  A booking has a fixed size. Only holds that are listed keep their id and agent in memory.
//   I3  An index leads from an id to its limits. The journal lacks the ids of settled bookings, so
//       after a restart their limits are candidates for every id, until those bookings have gone.
//
// Pure, not thread safe.
#pragma once

#include "base/hash_index.hpp"
#include "node/services/limits/limit_record.hpp"

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

namespace starling::node {

using BookingKey = Id<struct BookingTag, 16>;

// With a `return_id`, it is the key under which that return is remembered.
[[nodiscard]] BookingKey booking_key(std::uint64_t generation, std::string_view id,
                                     std::string_view return_id = {});

// Two nodes that have granted the same id compare these fields.
struct GrantedId {
    BookingKey key;
    Millionths amount = 0;
    std::optional<Millionths> spent;  // if it is settled
    std::int64_t since_ms = 0;

    STARLING_FIELDS(key, amount, spent, since_ms)
};

// Whether the two grants cannot be the same request.
[[nodiscard]] bool grants_conflict(const GrantedId& a, const GrantedId& b);

// Whether grant `a` is to be freed, because `b` counts for both. A settled grant wins, and then the
// earlier one. A grant only rises in this order, so two nodes never give way to each other.
[[nodiscard]] bool grant_gives_way(const GrantedId& a, const NodeId& a_node, const GrantedId& b,
                                   const NodeId& b_node);

struct Booking {
    BookingKey key;
    std::uint64_t generation = 0;
    std::uint64_t share = 0;
    std::uint64_t period = 0;
    Millionths amount = 0;
    Millionths spent = 0;  // the amount, until it is settled
    Millionths returned = 0;
    std::int64_t since_ms = 0;
    ReservationState state{};
    bool is_named = false;   // another node may grant the same id
    bool is_merged = false;  // it counts elsewhere: at another node, or in the booking of a return
    bool is_conflicted = false;

    [[nodiscard]] Millionths counted() const { return is_merged ? 0 : spent - returned; }

    [[nodiscard]] Millionths held() const {
        return state == ReservationState::held ? counted() : 0;
    }

    [[nodiscard]] GrantedId granted_id() const;

    STARLING_FIELDS(key, generation, share, period, amount, spent, returned, since_ms, state,
                    is_named, is_merged, is_conflicted)
};

struct ListedHold {
    std::string id;
    std::string agent;
    std::int64_t until_ms = 0;  // by the wall clock, for a restart

    STARLING_FIELDS(id, agent, until_ms)
};

struct StoredBooking {
    Booking booking;
    ListedHold hold;  // empty unless it is listed

    STARLING_FIELDS(booking, hold)
};

class Bookings {
public:
    using IdHash = Id<struct BookingIdTag, 8>;

    struct Slot {
        Booking booking;
        BootTime kept_until{};
        IdHash id_hash{};           // zero: the id is unknown
        std::uint64_t earlier = 0;  // the serial number of the last booking with that hash
    };

    explicit Bookings(std::uint64_t seed) : serials_(seed), latest_(seed) {}

    [[nodiscard]] std::uint64_t first() const { return first_; }

    [[nodiscard]] std::uint64_t end() const { return first_ + slots_.size(); }

    [[nodiscard]] std::size_t size() const { return slots_.size(); }

    [[nodiscard]] std::optional<std::uint64_t> find(const BookingKey& key) const;

    // I3. The generations of the limits that may have a booking with this id.
    [[nodiscard]] std::set<std::uint64_t> generations_with(std::string_view id) const;

    // REQUIRES: first() <= serial < end().
    [[nodiscard]] Slot& at(std::uint64_t serial) { return slots_.at(serial - first_); }

    [[nodiscard]] const Slot& at(std::uint64_t serial) const { return slots_.at(serial - first_); }

    // Returns the serial number. `id` is empty if it is unknown.
    std::uint64_t append(const Booking& booking, BootTime kept_until, std::string_view id);

    // REQUIRES: it is empty.
    void start_at(std::uint64_t serial) { first_ = serial; }

    void drop_first();

private:
    std::uint64_t first_ = 1;
    std::deque<Slot> slots_;
    HashIndex<BookingKey, std::uint64_t> serials_;
    HashIndex<IdHash, std::uint64_t> latest_;           // serial numbers, by Slot::id_hash
    std::map<std::uint64_t, std::size_t> without_ids_;  // counts bookings, by generation
};

}  // namespace starling::node
