#include "sim/network/network.hpp"

#include "base/assert.hpp"
#include "node/links/envelope.hpp"

#include <algorithm>

namespace starling::sim {

Network::Network(const NetworkModel& model, std::uint64_t seed, Timetable& timetable,
                 Bodies& bodies, Ends& ends)
    : model_(model), seed_(seed), timetable_(timetable), bodies_(bodies), ends_(ends) {
    STARLING_ASSERT(model.regions.source.empty() || model.regions.matrix);
}

std::uint32_t Network::add(EndpointSetup setup) {
    const auto host = static_cast<std::uint32_t>(endpoints_.size());
    addresses_.emplace(setup.address, host);
    curves_.insert(setup.curve, host);
    endpoints_.emplace_back().setup = std::move(setup);
    cuts_.grow(endpoints_.size());
    return host;
}

void Network::move(std::uint32_t host, const std::string& address) {
    Endpoint& endpoint = endpoints_.at(host);
    addresses_.erase(endpoint.setup.address);
    addresses_.emplace(address, host);
    endpoint.setup.address = address;
    ++endpoint.moves;
}

void Network::sever(std::uint32_t host) {
    for (std::uint32_t slot = 0; slot < connections_.size(); ++slot) {
        Connection& connection = connections_[slot];
        const bool is_own = connection.from == host || connection.to == host;
        if (is_own && connection.phase >= Phase::handshake) connection.severed = true;
    }
}

void Network::send(std::uint32_t host, const NodeId& to, Kind kind, Bodies::Handle body,
                   Duration now) {
    Endpoint& endpoint = endpoints_.at(host);
    const std::uint32_t* outlet = endpoint.outlets.find(to);
    if (outlet == nullptr) return drop(host, to, kind, DropReason::no_connection);

    const std::uint32_t slot = *outlet;
    Connection& connection = connections_[slot];
    Waiting frame{kind, body, lane_of(kind),
                  bodies_.view(body).size() + limits::frame_header_bytes};
    const Queue::Part whole{&frame, 0, frame.size, true};
    if (connection.phase == Phase::greeting && kind == Kind::hello) {
        // The first frame of a link introduces it: what waited since the dial goes after it.
        enter_pipe(slot, whole, now);
        connection.phase = Phase::open;
        return flush(slot, now);
    }
    const bool is_free = connection.phase == Phase::open && !has_window(connection) &&
                         (!connection.sending || connection.sending->queue.empty());
    if (is_free && connection.pipe_bytes + frame.size <= model_.pipe_bytes) {
        return enter_pipe(slot, whole, now);
    }
    enqueue(slot, frame, now);
}

void Network::consumed(const Arrival& arrival, Duration now) {
    Connection& connection = connections_.at(arrival.connection);
    if (connection.generation != arrival.generation) return;
    connection.pipe_bytes -= bodies_.view(arrival.body).size() + limits::frame_header_bytes;
    if (connection.phase == Phase::open) flush(arrival.connection, now);
}

void Network::cut(std::uint64_t number, std::span<const std::uint32_t> left,
                  std::span<const std::uint32_t> right, Direction direction) {
    cuts_.add(number, left, right, direction);
}

void Network::heal(std::uint64_t number, Duration now) {
    cuts_.remove(number);
    for (std::uint32_t slot = 0; slot < connections_.size(); ++slot) {
        mend(slot, Resume::retransmitted, now);
    }
}

void Network::unclog(std::uint64_t number, Duration now) {
    cuts_.remove(number);
    for (std::uint32_t slot = 0; slot < connections_.size(); ++slot) {
        mend(slot, Resume::at_once, now);
    }
}

void Network::set_graph(const Graph* graph, Duration now) {
    cuts_.set_graph(graph);
    for (std::uint32_t slot = 0; slot < connections_.size(); ++slot) {
        mend(slot, Resume::retransmitted, now);
    }
}

std::vector<std::pair<std::uint32_t, std::uint32_t>> Network::open_connections() const {
    std::vector<std::pair<std::uint32_t, std::uint32_t>> open;
    for (std::uint32_t slot = 0; slot < connections_.size(); ++slot) {
        const Connection& connection = connections_[slot];
        if (connection.phase == Phase::open) open.emplace_back(connection.from, connection.to);
    }
    std::ranges::sort(open);
    return open;
}

void Network::enter_pipe(std::uint32_t slot, const Queue::Part& part, Duration now) {
    Connection& connection = connections_[slot];
    const std::size_t bytes = part.size + (part.is_whole() ? 0 : node::fragment_overhead);
    Endpoint& sender = endpoints_[connection.from];
    const BootTime sent = sender.setup.clock->at(now).boot_time;
    bodies_.retain(part.frame->body);
    counts_.frames += part.is_last ? 1U : 0U;
    counts_.bytes += bytes;

    // Later frames never overtake earlier ones (I1).
    const Duration left = after_losses(slot, bytes, departure(connection, bytes, now));
    const Duration arrives = std::max(left + latency(connection, connection.from, connection.to),
                                      connection.last_arrival + Duration{1});
    const node::FrameHeader header{sender.level, part.frame->kind, connection.link,
                                   node::sent_ms_of(sent)};
    Flight flight{node::header_bytes(header), part.frame->body, arrives, now, 0, part.is_last};
    if (part.is_last) {
        if (sender.babble > 0) babble_after(slot, flight, now);
        if (adversary_ != nullptr && !adversary_->is_idle()) lie_after(slot, flight, now);
        if (!weather_.is_calm() && waylay(slot, flight, now)) return bodies_.release(flight.body);
        connection.pipe_bytes += bodies_.view(flight.body).size() + limits::frame_header_bytes;
    }
    if (connection.sending && has_window(connection)) {
        flight.windowed = static_cast<std::uint32_t>(bytes);
        connection.sending->window.on_sent(bytes, now);
    }
    connection.last_arrival = arrives;
    connection.pipe.push_back(flight);
    if (!connection.stalled) schedule_arrival(slot, now);
}

void Network::arrive(std::uint32_t slot, Duration now) {
    Connection& connection = connections_[slot];
    if (connection.arrival_at != now) return;  // an earlier one took its place
    connection.arrival_at.reset();
    if (connection.pipe.empty()) return;
    if (connection.severed || !passes_there(connection)) {
        connection.stalled = true;
        return await_acknowledgement(slot, now);
    }
    if (!passes_back(connection)) await_acknowledgement(slot, now);

    const Flight flight = connection.pipe.front();
    connection.pipe.pop_front();
    if (flight.windowed > 0) {
        connection.sending->arrived += flight.windowed;
        acknowledge(slot, now);
    }
    deliver(slot, flight);
    if (!connection.pipe.empty()) return schedule_arrival(slot, now);
    if (connection.phase == Phase::draining) free_slot(slot);
}

void Network::deliver(std::uint32_t slot, const Flight& flight) {
    const Connection& connection = connections_[slot];
    if (!flight.is_last) return bodies_.release(flight.body);
    const Endpoint& receiver = endpoints_[connection.to];
    if (!receiver.running || receiver.epoch != connection.to_epoch) {  // I2
        ++counts_.lost;
        return bodies_.release(flight.body);
    }
    ++counts_.delivered;
    ends_.on_arrival(connection.to, {slot, connection.generation, identity_of(connection),
                                     flight.head, flight.body, flight.sent});
}

void Network::schedule_arrival(std::uint32_t slot, Duration not_before) {
    Connection& connection = connections_[slot];
    if (connection.arrival_at) return;
    connection.arrival_at = std::max(connection.pipe.front().arrives, not_before);
    schedule(Happening::arrival, slot, *connection.arrival_at);
}

void Network::await_acknowledgement(std::uint32_t slot, Duration now) {
    Connection& connection = connections_[slot];
    if (connection.unacked_since) return;
    connection.unacked_since = now;
    schedule(Happening::unacked, slot, now + model_.unacked_max);
}

void Network::drop(std::uint32_t host, const NodeId& to, Kind kind, DropReason reason) {
    ++counts_.dropped;
    ends_.on_dropped(host, to, kind, reason);
}

void Network::lose_pipe(Connection& connection, std::size_t kept) {
    while (connection.pipe.size() > kept) {
        counts_.lost += connection.pipe.back().is_last ? 1U : 0U;
        bodies_.release(connection.pipe.back().body);
        connection.pipe.pop_back();
    }
}

bool Network::passes_there(const Connection& connection) const {
    if (connection.relay == no_host) return cuts_.reaches(connection.from, connection.to);
    return cuts_.reaches(connection.from, connection.relay) &&
           cuts_.reaches(connection.relay, connection.to);
}

bool Network::passes_back(const Connection& connection) const {
    if (connection.relay == no_host) return cuts_.reaches(connection.to, connection.from);
    return cuts_.reaches(connection.to, connection.relay) &&
           cuts_.reaches(connection.relay, connection.from);
}

bool Network::passes_both_ways(const Connection& connection) const {
    return passes_there(connection) && passes_back(connection);
}

bool Network::loses_packets(Duration now) const {
    return model_.loss > 0 && now < loss_until_;
}

Rng Network::loss_draws(Connection& connection) {
    const std::uint64_t counter = connection.number << 32U | connection.draws++;
    return Rng(drawn(Purpose::loss, connection.from, connection.to, counter));
}

Duration Network::after_losses(std::uint32_t slot, std::size_t bytes, Duration now) {
    if (!loses_packets(now)) return now;
    Connection& connection = connections_[slot];
    const LossyPath path{model_.loss, 2 * least_latency(connection.from, connection.to),
                         model_.retransmit_base, model_.unacked_max, loss_until_};
    Rng rng = loss_draws(connection);
    const auto passage = connection.lossy.send(bytes, now, path, rng);
    if (passage.is_given_up) schedule(Happening::peer_gone, slot, passage.leaves);
    return passage.leaves;
}

Duration Network::least_latency(std::uint32_t from, std::uint32_t to) const {
    const bool placed = !model_.regions.source.empty();
    return placed ? model_.regions.latency(from, to) : model_.latency_min;
}

// What waited for a throttled wire goes on at once, in order.
void Network::hasten(std::uint32_t slot, Duration now) {
    Connection& connection = connections_[slot];
    if (connection.pipe.empty()) return;
    Duration arrives = now + least_latency(connection.from, connection.to);
    for (Flight& flight : connection.pipe) {
        flight.arrives = std::min(flight.arrives, arrives++);
    }
    connection.last_arrival = connection.pipe.back().arrives;
    if (connection.stalled) return;
    connection.arrival_at.reset();
    schedule_arrival(slot, now);
}

void Network::mend(std::uint32_t slot, Resume resume, Duration now) {
    Connection& connection = connections_[slot];
    if (connection.phase == Phase::free || connection.severed) return;
    const bool there = passes_there(connection);
    const bool back = passes_back(connection);
    const Duration since = connection.unacked_since.value_or(now);
    const Duration on = resume == Resume::at_once ? now : retransmission_after(since, now);
    if (connection.stalled && there) {
        connection.stalled = false;
        schedule_arrival(slot, on);
    }
    if (connection.peer_gone && there && back) {
        connection.peer_gone = false;
        schedule(Happening::peer_gone, slot, on);
    }
    if (!there || !back || !connection.unacked_since) return;
    connection.unacked_since.reset();
    if (connection.sending && connection.sending->window.under_way() > 0) acknowledge(slot, on);
}

Duration Network::retransmission_after(Duration since, Duration now) const {
    Duration wait = model_.retransmit_base;
    Duration at = since + wait;
    while (at < now) {
        wait *= 2;
        at += wait;
    }
    return at;
}

void Network::schedule(Happening what, std::uint32_t slot, Duration at, std::uint32_t extra) {
    timetable_.push(at, {what, slot, std::uint64_t{extra} << 32U | connections_[slot].generation});
}

Duration Network::base_latency(std::uint32_t from, std::uint32_t to) {
    const auto spread = static_cast<std::uint64_t>(model_.latency_spread.count());
    const std::uint64_t base = drawn(Purpose::base, from, to, 0) % (spread + 1);
    const Duration late = weather_.is_calm() ? Duration{} : weather_.delay(from, to);
    return least_latency(from, to) + Duration{static_cast<std::int64_t>(base)} + late;
}

Duration Network::latency(Connection& connection, std::uint32_t from, std::uint32_t to) {
    const std::uint64_t counter = connection.number << 32U | connection.draws++;
    Rng jitter(drawn(Purpose::jitter, from, to, counter));
    return base_latency(from, to) + jitter.exponential(model_.jitter_mean);
}

std::uint64_t Network::drawn(Purpose purpose, std::uint32_t a, std::uint32_t b,
                             std::uint64_t counter) {
    ++draws_;
    const auto stream = static_cast<std::uint64_t>(purpose) << 56U | std::uint64_t{a} << 28U | b;
    return draw(seed_, stream, counter);  // I4
}

}  // namespace starling::sim
