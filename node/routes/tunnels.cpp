#include "node/routes/tunnels.hpp"

#include "base/limits.hpp"
#include "node/links/envelope.hpp"

#include <algorithm>

namespace starling::node::routes {
namespace {

constexpr Duration backlog_period = std::chrono::milliseconds{400};
constexpr Duration held_backlog_period = std::chrono::seconds{1};
constexpr unsigned queue_full = 2;  // as reason of send_dropped
constexpr std::array<std::uint8_t, 1> no_fields{0x90};

bool is_valid(Path path) {
    if (path.size() < 3 || path.size() > path_hops_max + 1) return false;
    std::ranges::sort(path);
    return std::ranges::adjacent_find(path) == path.end();
}

bool is_valid(const Contents& contents) {
    const auto has_lane = [](const auto& each) { return each.lane < lane_count; };
    return (!contents.segment || has_lane(*contents.segment)) &&
           std::ranges::all_of(contents.confirmations, has_lane);
}

}  // namespace

bool Tunnels::Outflow::is_stalled() const {
    return std::ranges::any_of(lanes, &SendStream::is_stalled);
}

std::size_t Tunnels::Outflow::bytes() const {
    std::size_t sum = 0;
    for (const SendStream& lane : lanes) sum += lane.bytes();
    return sum;
}

const Tunnels::Outflow* Tunnels::outflow(const NodeId& peer) const {
    const auto found = outflows_.find(peer);
    return found == outflows_.end() ? nullptr : &found->second;
}

bool Tunnels::is_routed_from(const NodeId& peer, LinkId link) const {
    const auto found = inflows_.find(peer);
    if (found == inflows_.end() || found->second.link != link) return false;
    const auto member = host_.member_with(peer.prefix());
    return member && seals_.boot_of(*member) == found->second.boot;
}

// ---------------------------------------------------------------- sending

void Tunnels::open(const RouterHost::Known& peer, LinkId link, Way way) {
    outflows_.insert_or_assign(peer.id, Outflow{link, seals_.boot_of(peer), {}});
    set_way(peer.id, std::move(way), {});
}

void Tunnels::forget(const NodeId& peer) {
    outflows_.erase(peer);
    inflows_.erase(peer);
}

void Tunnels::set_way(const NodeId& peer, Way way, BootTime now) {
    Outflow& outflow = outflows_.at(peer);
    for (SendStream& lane : outflow.lanes) {
        if (way.path != outflow.way.path) lane.forget_path();
        lane.on_path(way.round_trip, now);
    }
    outflow.way = std::move(way);
    due_ = BootTime{};
}

void Tunnels::set_missing(const NodeId& peer, bool is_missing) {
    outflows_.at(peer).is_missing = is_missing;
}

void Tunnels::drain(const NodeId& peer, BootTime now) {
    Outflow& outflow = outflows_.at(peer);
    if (outflow.draining_since) return;
    outflow.draining_since = now;
    for (SendStream& lane : outflow.lanes) lane.await_all(now);
    due_ = BootTime{};
}

void Tunnels::probe(const Path& path, Moment now, Effects& out) {
    const auto time = static_cast<std::uint64_t>(now.boot_time.time_since_epoch().count());
    send(path, Lane::membership, {.probe = time}, now, out);
}

void Tunnels::tell(const Path& path, Dialled dialled, Moment now, Effects& out) {
    send(path, Lane::membership, {.dialled = dialled}, now, out);
}

bool Tunnels::take(const NodeId& to, Kind kind, ByteView body, BootTime now) {
    if (outflows_.empty() || is_routing(kind)) return false;
    const auto found = outflows_.find(to);
    if (found == outflows_.end() || found->second.draining_since) return false;
    Outflow& outflow = found->second;
    if (has_room(outflow.lanes.at(static_cast<std::size_t>(lane_of(kind))), body.size())) {
        push(outflow, kind, body, now);
    } else {
        dropped_.emplace_back(to, kind);
    }
    due_ = BootTime{};
    return true;
}

// I4. A short queue is not counted, so full links cannot silence the others.
bool Tunnels::has_room(const SendStream& lane, std::size_t bytes) const {
    if (lane.bytes() + bytes <= SendStream::window_min) return true;
    if (lane.bytes() + bytes > limits::link_queue_bytes) return false;
    for (const auto& [peer, outflow] : outflows_) bytes += outflow.bytes();
    return bytes <= limits::all_queues_bytes;
}

void Tunnels::push(Outflow& outflow, Kind kind, ByteView body, BootTime now) const {
    const auto header = header_bytes({host_.level(), kind, outflow.link, sent_ms_of(now)});
    SendStream& lane = outflow.lanes.at(static_cast<std::size_t>(lane_of(kind)));
    if (kind == Kind::hello && !std::exchange(outflow.is_greeted, true)) {
        return lane.push_front(header, body);  // I3
    }
    lane.push(header, body, kind != Kind::pong && kind != Kind::backlog);
}

void Tunnels::on_tick(Moment now, Effects& out) {
    if (!due_ || now.boot_time < *due_) return;
    due_.reset();
    for (const auto& [to, kind] : std::exchange(dropped_, {})) {
        out.trace(Event::send_dropped, to.prefix(), static_cast<unsigned>(kind), queue_full);
    }
    for (auto& [peer, inflow] : inflows_) {
        if (!inflow.confirm_at || now.boot_time < *inflow.confirm_at) continue;
        send(inflow.back, Lane::membership, {.confirmations = take_confirmations(peer)}, now, out);
    }
    for (auto& [peer, outflow] : outflows_) pump(peer, outflow, now, out);
    for (const auto& [peer, inflow] : inflows_) due_ = earlier(due_, inflow.confirm_at);
}

void Tunnels::pump(const NodeId& peer, Outflow& outflow, Moment now, Effects& out) {
    if (!outflow.is_greeted || outflow.way.path.empty()) return;
    const bool was_stalled = outflow.is_stalled();
    // Votes can hold up the bulk data at a forwarder for many seconds, while notices still pass.
    if (outflow.backlog_since && now.boot_time - *outflow.backlog_since >= held_backlog_period) {
        outflow.backlog_since = now.boot_time;
        push(outflow, Kind::backlog, no_fields, now.boot_time);
    }
    for (std::uint8_t number = 0; number < lane_count; ++number) {
        const auto lane = static_cast<Lane>(number);
        SendStream& stream = outflow.lanes.at(number);
        while (auto segment = stream.next(now.boot_time)) {
            const auto member = host_.member_with(peer.prefix());
            if (!member || seals_.boot_of(*member) != outflow.boot) {
                has_news_ = true;  // the link ends
                return;
            }
            segment->link = outflow.link;
            segment->lane = number;
            const bool is_first = lane == Lane::membership && segment->offset == 0;
            Contents contents{.segment = std::move(segment)};
            contents.is_missing = outflow.is_missing || is_first;
            if (lane != Lane::bulk) contents.confirmations = take_confirmations(peer);
            send(outflow.way.path, lane, contents, now, out);
        }
        due_ = earlier(due_, stream.next_deadline());
    }
    has_news_ = has_news_ || outflow.is_stalled() != was_stalled;
}

std::vector<Confirmation> Tunnels::take_confirmations(const NodeId& peer) {
    std::vector<Confirmation> all;
    const auto found = inflows_.find(peer);
    if (found == inflows_.end()) return all;
    Inflow& inflow = found->second;
    inflow.confirm_at.reset();
    for (std::uint8_t lane = 0; lane < lane_count; ++lane) {
        if (const auto news = inflow.lanes.at(lane).take_confirmation()) {
            all.push_back({inflow.link, lane, news->received, news->gap_round});
        }
    }
    const auto member = all.empty() ? std::nullopt : host_.member_with(peer.prefix());
    // A later boot numbers its links anew.
    if (!member || seals_.boot_of(*member) != inflow.boot) all.clear();
    return all;
}

void Tunnels::send(const Path& path, Lane lane, const Contents& contents, Moment now,
                   Effects& out) {
    const auto to = host_.member_with(path.back());
    const auto packet = to ? seals_.seal(*to, path, encoded(contents)) : std::nullopt;
    if (packet) pass(path[1], routed_kind(lane), *packet, now, out);
}

void Tunnels::pass(Prefix next, Kind kind, const Packet& packet, Moment now, Effects& out) {
    const auto member = host_.member_with(next);
    if (!member) return;
    if (links_.is_direct(member->id)) {
        links_.want(member->id, now, out);  // it is in use
    } else if (may_dial_ && member->is_alive && !links_.is_routed(member->id)) {
        links_.seek(member->id, {}, now, out);
    } else {
        return;
    }
    out.send_encoded(member->id, kind, encoded(packet));
}

// ---------------------------------------------------------------- receiving

bool Tunnels::on_packet(const NodeId& from, Kind kind, const Packet& packet, Moment now,
                        Effects& out) {
    const Path& path = packet.path;
    const auto here = std::ranges::find(path, self_.prefix());
    if (!is_valid(path) || here == path.end() || here == path.begin()) return false;
    if (*(here - 1) != from.prefix()) return false;  // I2
    const auto origin = host_.member_with(path.front());
    if (!origin) return true;  // it was removed, or its certificate is still on its way
    if (here + 1 == path.end()) return receive(*origin, packet, now, out);
    if (host_.member_with(path.back())) pass(*(here + 1), kind, packet, now, out);
    return true;
}

bool Tunnels::receive(const RouterHost::Known& origin, const Packet& packet, Moment now,
                      Effects& out) {
    const auto opened = seals_.open(origin, packet);
    if (!opened) return true;  // after each restart, some are sealed for the boot before
    const auto contents = decoded<Contents>(decoder_, opened->contents);
    if (!contents || !is_valid(*contents)) return false;
    const Path back(packet.path.rbegin(), packet.path.rend());
    if (contents->probe != 0) send(back, Lane::membership, {.answer = contents->probe}, now, out);
    if (contents->answer != 0) {
        const Duration probed = bounded(Duration{static_cast<std::int64_t>(contents->answer)});
        sightings_.push_back({origin.id, back, BootTime{probed}});
    } else if (opened->is_newest &&
               (contents->is_missing || contents->dialled != Dialled::unsaid)) {
        sightings_.push_back(
            {origin.id, back, std::nullopt, contents->is_missing, contents->dialled});
    }
    if (const Outflow* own = outflow(origin.id); own != nullptr && own->boot != packet.boot) {
        has_news_ = true;
    } else if (own != nullptr) {
        for (const Confirmation& each : contents->confirmations) {
            on_confirmation(origin.id, each, now.boot_time);
        }
    }
    if (!contents->segment) return true;
    Inflow& inflow = inflows_[origin.id];
    const std::pair shown(packet.boot, contents->segment->link);
    if (shown < std::pair(inflow.boot, inflow.link)) return true;
    if (shown > std::pair(inflow.boot, inflow.link)) inflow = {shown.first, shown.second};
    if (opened->is_newest || inflow.back.empty()) inflow.back = back;
    on_segment(origin.id, inflow, *contents->segment, now.boot_time);
    return true;
}

void Tunnels::on_confirmation(const NodeId& peer, const Confirmation& confirmation, BootTime now) {
    Outflow& outflow = outflows_.at(peer);
    if (confirmation.link != outflow.link) return;
    SendStream& lane = outflow.lanes.at(confirmation.lane);
    const bool was_stalled = lane.is_stalled();
    const bool has_moved = lane.on_confirmation(confirmation, now);
    has_news_ = has_news_ || was_stalled || outflow.draining_since;
    due_ = BootTime{};
    if (!has_moved || static_cast<Lane>(confirmation.lane) != Lane::bulk) return;
    // Like a direct link, it tells the receiver that late responses are on their way.
    if (lane.bytes() == 0) return outflow.backlog_since.reset();
    if (outflow.backlog_since && now - *outflow.backlog_since < backlog_period) return;
    if (std::exchange(outflow.backlog_since, now)) push(outflow, Kind::backlog, no_fields, now);
}

void Tunnels::on_segment(const NodeId& peer, Inflow& inflow, const Segment& segment, BootTime now) {
    if (const auto delay = inflow.lanes.at(segment.lane).on_segment(segment)) {
        inflow.confirm_at = earlier(inflow.confirm_at, now + *delay);
        due_ = earlier(due_, inflow.confirm_at);
    }
    for (ReceiveStream& lane : inflow.lanes) {
        while (auto frame = lane.take_frame()) {
            inflow.is_greeted = true;
            const FrameHeader header = *read_header(*frame);
            // Such a frame would pass for one of a direct link.
            if (is_routing(header.kind) || header.link != inflow.link) continue;
            arrived_.push_back({peer, std::move(*frame)});
        }
        if (!inflow.is_greeted) return;  // I3
    }
}

}  // namespace starling::node::routes
