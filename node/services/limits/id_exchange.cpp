#include "node/services/limits/id_exchange.hpp"

#include <chrono>

namespace starling::node {
namespace {

constexpr Duration id_batch_pause = std::chrono::milliseconds{50};
constexpr Duration id_batch_patience = std::chrono::seconds{1};
constexpr std::uint64_t bookings_scanned_per_batch = 65'536;

}  // namespace

void IdExchange::add_peer(const NodeId& node) {
    if (node != gossip_.id()) peers_.try_emplace(node);
}

void IdExchange::on_ids(const NodeId& from, const LimitIds& ids, const Turn& turn) {
    if (from == gossip_.id()) return;
    Peer& peer = peers_[from];
    if (ids.acknowledged != 0 && ids.acknowledged == peer.batch) {
        const bool was_full = peer.batch_end - peer.next >= limits::page_items;
        peer.next = peer.batch_end;
        peer.batch = 0;
        peer.send_at = turn.now.boot_time + (was_full ? Duration{} : id_batch_pause);
    }
    LimitIds reply{.acknowledged = ids.batch};
    for (const GrantedId& other : ids.ids) {
        if (const auto own = ledger_.meet(from, other, turn)) reply.ids.push_back(*own);
    }
    if (ids.batch != 0 || !reply.ids.empty()) turn.out.send(from, reply);
}

void IdExchange::send(const NodeId& node, Peer& peer, const Turn& turn) {
    const Bookings& bookings = ledger_.bookings();
    LimitIds ids{.batch = ++batches_};
    std::uint64_t serial = std::max(peer.next, bookings.first());
    const std::uint64_t end = std::min(bookings.end(), serial + bookings_scanned_per_batch);
    for (; serial < end && ids.ids.size() < limits::page_items; ++serial) {
        const Booking& booking = bookings.at(serial).booking;
        if (booking.is_named && ledger_.answers_for(booking))
            ids.ids.push_back(booking.granted_id());
    }
    peer.batch = ids.batch;
    peer.batch_end = serial;
    peer.send_at = turn.now.boot_time + id_batch_patience + 2 * gossip_.farthest();
    turn.out.send(node, ids);
}

void IdExchange::on_tick(const Turn& turn) {
    due_.reset();
    for (auto& [node, peer] : peers_) {
        if (peer.next >= ledger_.named_end() || !gossip_.is_alive(node)) continue;
        if (turn.now.boot_time >= peer.send_at) send(node, peer, turn);
        due_ = earlier(due_, peer.send_at);
    }
}

}  // namespace starling::node
