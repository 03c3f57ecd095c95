// The frames that wait for a connection, and the rates that make them wait.
#include "node/links/messages.hpp"
#include "sim/network/network.hpp"

#include <algorithm>
#include <utility>

namespace starling::sim {
namespace {

// Of CURVE and ZMTP for each message, and of TCP and IP for each segment.
constexpr std::size_t message_overhead = 35;
constexpr std::size_t segment_overhead = 52;

// When a wire that is busy until `free_at` has carried these bytes too.
Duration over_wire(Duration& free_at, std::uint64_t byte_rate, std::size_t bytes, Duration now) {
    if (byte_rate == 0) return now;
    const std::uint64_t takes = bytes * 1'000'000'000ULL / byte_rate;
    free_at = std::max(now, free_at) + Duration{static_cast<std::int64_t>(takes)};
    return free_at;
}

}  // namespace

void Network::throttle(std::uint32_t host, std::uint64_t byte_rate, Duration now) {
    Endpoint& endpoint = endpoints_.at(host);
    const bool relieved = endpoint.byte_rate > 0 && byte_rate == 0;
    endpoint.byte_rate = byte_rate;
    endpoint.wire_free = now;
    for (std::uint32_t slot = 0; relieved && slot < connections_.size(); ++slot) {
        if (connections_[slot].from == host) hasten(slot, now);
    }
}

void Network::narrow(const Fault& fault) {
    narrows_.push_back({fault.number,
                        Border(fault.left, fault.right, Direction::one_way, endpoints_.size()),
                        Border(fault.left, fault.right, fault.direction, endpoints_.size()),
                        static_cast<std::uint64_t>(fault.amount)});
}

// Heartbeats pass the window, so an overloaded link has seconds of frames on its wire. They must
// not hold up its connections once no narrowing is left.
void Network::widen(const Fault& fault, Duration now) {
    const Border border(fault.left, fault.right, fault.direction, endpoints_.size());
    std::erase_if(narrows_, [&](const Narrows& each) { return each.number == fault.number; });
    for (std::uint32_t slot = 0; slot < connections_.size(); ++slot) {
        Connection& connection = connections_[slot];
        const auto crosses = [&](const Border& each) {
            return each.is_crossed(connection.from, connection.to);
        };
        if (!connection.pipe.empty() && crosses(border) &&
            std::ranges::none_of(narrows_, crosses, &Narrows::both)) {
            connection.wire_free = now;
            hasten(slot, now);
        }
        if (connection.phase == Phase::open) flush(slot, now);
    }
}

// The real window sees only the first leg of a relayed connection, so it holds nothing back there.
bool Network::has_window(const Connection& connection) const {
    if (connection.relay != no_host) return false;
    if (model_.bandwidth > 0 || endpoints_[connection.from].byte_rate > 0) return true;
    return std::ranges::any_of(narrows_, [&](const Narrows& each) {
        return each.both.is_crossed(connection.from, connection.to);
    });
}

Duration Network::departure(Connection& connection, std::size_t bytes, Duration now) {
    bytes += message_overhead;
    bytes += (bytes / LossySender::segment_bytes + 1) * segment_overhead;
    Endpoint& sender = endpoints_[connection.from];
    Duration left = over_wire(sender.wire_free, sender.byte_rate, bytes, now);
    for (Narrows& each : narrows_) {
        if (!each.both.is_crossed(connection.from, connection.to)) continue;
        const bool goes_there = each.there.is_crossed(connection.from, connection.to);
        left = over_wire(each.free_at.at(goes_there ? 0 : 1), each.byte_rate, bytes, left);
    }
    return over_wire(connection.wire_free, model_.bandwidth, bytes, left);
}

void Network::enqueue(std::uint32_t slot, const Waiting& frame, Duration now) {
    Connection& connection = connections_[slot];
    Endpoint& endpoint = endpoints_[connection.from];
    if (!connection.sending) connection.sending = std::make_unique<Sending>();
    Queue& queue = connection.sending->queue;
    const auto is_same = [&](const Waiting& waiting) {
        return waiting.kind == frame.kind &&
               std::ranges::equal(bodies_.view(waiting.body), bodies_.view(frame.body));
    };
    if (queue.repeats(frame, is_same)) return;
    const bool fits_all = endpoint.queue_bytes + frame.size <= limits::all_queues_bytes;
    if (!queue.has_room_for(frame) || (!fits_all && !queue.is_empty(frame.lane))) {
        return drop(connection.from, connection.peer, frame.kind, DropReason::queue_full);  // I3
    }
    bodies_.retain(frame.body);
    queue.push(frame);
    endpoint.queue_bytes += frame.size;
    if (connection.phase == Phase::open) flush(slot, now);
}

void Network::flush(std::uint32_t slot, Duration now) {
    Connection& connection = connections_[slot];
    if (!connection.sending) return;
    Endpoint& sender = endpoints_[connection.from];
    Queue& queue = connection.sending->queue;
    node::SendWindow* window = has_window(connection) ? &connection.sending->window : nullptr;
    if (window != nullptr) window->age(now);
    sender.queue_bytes -= queue.bytes();
    auto part = queue.next(window);
    for (; part; part = queue.next(window)) {
        if (connection.pipe_bytes + part->frame->size > model_.pipe_bytes) break;
        enter_pipe(slot, *part, now);
        if (part->is_last) bodies_.release(part->frame->body);
        queue.pop(*part);
        if (!queue.take_backlog_notice(now)) continue;
        const Bytes notice = encoded(node::BacklogNotice{});
        queue.push({Kind::backlog, bodies_.add(notice), Lane::membership,
                    limits::frame_header_bytes + notice.size()});
    }
    sender.queue_bytes += queue.bytes();
    if (window != nullptr && !part && !queue.empty()) window->on_full(now);
}

void Network::drop_queue(Connection& connection) {
    if (!connection.sending) return;
    endpoints_[connection.from].queue_bytes -= connection.sending->queue.bytes();
    connection.sending->queue.clear([&](const Waiting& waiting) {
        bodies_.release(waiting.body);
        drop(connection.from, connection.peer, waiting.kind, DropReason::connection_ended);
    });
}

// Acknowledgements are cumulative, so one that a cut takes is made up for by the next.
void Network::acknowledge(std::uint32_t slot, Duration not_before) {
    Connection& connection = connections_[slot];
    if (!passes_back(connection)) return;
    schedule(Happening::acknowledged, slot,
             not_before + latency(connection, connection.to, connection.from),
             static_cast<std::uint32_t>(connection.sending->arrived));
}

// `arrived` has the low bits of the count at that time.
void Network::on_acknowledged(std::uint32_t slot, std::uint32_t arrived, Duration now) {
    Connection& connection = connections_[slot];
    if (connection.phase != Phase::open) return;
    Sending& sending = *connection.sending;
    const std::uint32_t since = static_cast<std::uint32_t>(sending.arrived) - arrived;
    const Duration least =
        base_latency(connection.from, connection.to) + base_latency(connection.to, connection.from);
    sending.window.on_acknowledged(sending.arrived - since, least, now);
    flush(slot, now);
}

}  // namespace starling::sim
