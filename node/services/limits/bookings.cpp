#include "node/services/limits/bookings.hpp"

#include "base/hash.hpp"

#include <tuple>
#include <utility>

namespace starling::node {
namespace {

Bookings::IdHash booking_id_hash(std::string_view id) {
    Bookings::IdHash hash;
    if (id.empty()) return hash;
    copy_into(hash.bytes, booking_key(0, id).view().first(Bookings::IdHash::size));
    hash.bytes.front() |= 1U;
    return hash;
}

}  // namespace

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

std::set<std::uint64_t> Bookings::generations_with(std::string_view id) const {
    std::set<std::uint64_t> found;
    for (const auto& [generation, count] : without_ids_) found.insert(found.end(), generation);
    const std::uint64_t* latest = latest_.find(booking_id_hash(id));
    for (std::uint64_t serial = latest == nullptr ? 0 : *latest; serial >= first_;) {
        found.insert(at(serial).booking.generation);
        serial = at(serial).earlier;
    }
    return found;
}

std::uint64_t Bookings::append(const Booking& booking, BootTime kept_until, std::string_view id) {
    const std::uint64_t serial = end();
    Slot slot{booking, kept_until, booking_id_hash(id)};
    if (id.empty()) {
        ++without_ids_[booking.generation];
    } else if (!latest_.insert(slot.id_hash, serial)) {
        slot.earlier = std::exchange(*latest_.find(slot.id_hash), serial);
    }
    serials_.insert(booking.key, serial);
    slots_.push_back(slot);
    return serial;
}

void Bookings::drop_first() {
    const Slot& slot = slots_.front();
    serials_.erase(slot.booking.key);
    if (slot.id_hash.is_zero()) {
        if (--without_ids_.at(slot.booking.generation) == 0)
            without_ids_.erase(slot.booking.generation);
    } else if (*latest_.find(slot.id_hash) == first_) {
        latest_.erase(slot.id_hash);
    }
    slots_.pop_front();
    ++first_;
}

}  // namespace starling::node
