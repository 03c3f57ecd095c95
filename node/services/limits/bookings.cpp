#include "node/services/limits/bookings.hpp"

#include "base/hash.hpp"

#include <tuple>

namespace starling::node {

BookingKey booking_key(std::uint64_t generation, std::string_view id, std::string_view return_id) {
    const Hash256 hash =
        Hasher("starling/v1/reservation").add(generation).add(id).add(return_id).finish();
    BookingKey key;
    copy_into(key.bytes, hash.view().first(BookingKey::size));
    return key;
}

bool grants_conflict(const GrantedId& a, const GrantedId& b) {
    return a.amount != b.amount || (a.spent && b.spent && a.spent != b.spent);
}

bool grant_gives_way(const GrantedId& a, const NodeId& a_node, const GrantedId& b,
                     const NodeId& b_node) {
    if (grants_conflict(a, b)) return false;
    if (a.spent.has_value() != b.spent.has_value()) return b.spent.has_value();
    return std::tie(b.since_ms, b_node) < std::tie(a.since_ms, a_node);
}

GrantedId Booking::granted_id() const {
    GrantedId granted{key, amount, std::nullopt, since_ms};
    if (state == ReservationState::settled) granted.spent = spent;
    return granted;
}

std::optional<std::uint64_t> Bookings::find(const BookingKey& key) const {
    const std::uint64_t* serial = serials_.find(key);
    return serial == nullptr ? std::nullopt : std::optional(*serial);
}

std::uint64_t Bookings::append(const Slot& slot) {
    const std::uint64_t serial = end();
    serials_.insert(slot.booking.key, serial);
    slots_.push_back(slot);
    return serial;
}

void Bookings::drop_first() {
    serials_.erase(slots_.front().booking.key);
    slots_.pop_front();
    ++first_;
}

}  // namespace starling::node
