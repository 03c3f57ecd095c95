#include "runtime/transport/link.hpp"

#include "base/protocol.hpp"
#include "node/links/messages.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

namespace starling::io {
namespace {

constexpr Duration window_look_min = std::chrono::milliseconds{1};
constexpr Duration window_look_max = std::chrono::milliseconds{20};

}  // namespace

Link::Link(Poller& poller, const NodeId& peer, LinkId id, const CurveKey& curve, BootTime now)
    : poller_(poller), peer_(peer), id_(id), curve_(curve), deadline_(now + limits::dial_timeout) {}

std::optional<BootTime> Link::deadline() const {
    return is_connected() ? look_at_ : deadline_;
}

void Link::connect(std::unique_ptr<PushSocket> socket, const Endpoint& to, BootTime now) {
    to_ = to;
    dialled_at_ = now;
    deadline_ = now + limits::dial_timeout;  // I1
    probe_.reset();
    socket_ = std::move(socket);
    socket_->watch(*this);
    state_ = State::dialling;
    stirred_ = true;
}

std::optional<Link::End> Link::step(Moment now, bool& connected) {
    if (state_ == State::asking) return step_asking(now);
    if (std::exchange(stirred_, false) && socket_) {
        while (socket_) {
            const auto event = socket_->next_event();
            if (!event) break;
            if (const auto end = on_event(*event, now, connected)) return end;
        }
    }
    if (!is_connected() && now.boot_time >= deadline_) return End{node::LinkNews::timed_out, 0};
    return std::nullopt;
}

std::optional<Link::End> Link::on_event(PushSocket::Event event, Moment now, bool& connected) {
    if (is_connected()) return End{node::LinkNews::lost, 0};
    switch (event) {
        case PushSocket::Event::tcp_connected:
            deadline_ = now.boot_time + limits::handshake_timeout;
            return std::nullopt;
        case PushSocket::Event::connected:
            state_ = State::connected;
            connected = true;
            if (const auto progress = socket_->progress())
                handshake_bytes_ = progress->acknowledged;
            return std::nullopt;
        case PushSocket::Event::not_made:
            ask_why(now);
            return std::nullopt;
        case PushSocket::Event::denied:
            return End{node::LinkNews::denied, EACCES};
        case PushSocket::Event::stranger:
            return End{node::LinkNews::unreachable, EPROTO};
        case PushSocket::Event::lost:
            break;
    }
    // The other end gives up on a slow handshake at about the same time as this one.
    const bool silent = now.boot_time - dialled_at_ >= limits::handshake_timeout;
    return End{silent ? node::LinkNews::timed_out : node::LinkNews::lost, 0};
}

void Link::ask_why(Moment now) {
    socket_.reset();
    state_ = State::asking;
    // The second refusal takes as long as the first.
    deadline_ = now.boot_time + (now.boot_time - dialled_at_) + limits::probe_timeout;
    probe_ = std::make_unique<Probe>(poller_, to_, deadline_);
}

std::optional<Link::End> Link::step_asking(Moment now) {
    const auto outcome = probe_->outcome(now.boot_time);
    if (!outcome) return std::nullopt;
    // Somebody listens by now: as good as a connection that ended.
    if (outcome->news == node::LinkNews::probe_accepted) return End{node::LinkNews::lost, 0};
    return End{outcome->news, outcome->detail};
}

bool Link::greet(QueuedFrame& hello) {
    if (state_ != State::connected) return false;
    state_ = State::open;
    queue_.push_front(std::move(hello));
    return true;
}

std::size_t Link::flush(std::uint8_t level, BootTime now) {
    if (state_ != State::open || (queue_.empty() && !look_at_)) return 0;
    read_acknowledgements(now);
    std::size_t count = 0;
    while (const auto part = queue_.next(handshake_bytes_ ? &window_ : nullptr)) {
        zmq::message_t fragment = part->is_whole() ? zmq::message_t() : fragment_of(*part);
        if (!send(part->is_whole() ? part->frame->message : fragment, now)) {
            socket_->watch_room(true);
            if (socket_->has_room()) continue;  // asked in the same turn: no wake-up is lost
            plan_look(now);
            return count;
        }
        if (part->is_last) count += part->frame->frames;
        queue_.pop(*part);
        if (queue_.take_backlog_notice(now.time_since_epoch())) {
            queue_.push(framed({level, Kind::backlog, id_, node::sent_ms_of(now)},
                               encoded(node::BacklogNotice{})));
        }
    }
    socket_->watch_room(false);
    if (!queue_.empty()) window_.on_full(now.time_since_epoch());
    plan_look(now);
    return count;
}

bool Link::is_free_for(Lane lane, std::size_t size, BootTime now) {
    if (state_ != State::open || !queue_.empty()) return false;
    if (!handshake_bytes_) return true;
    window_.age(now.time_since_epoch());
    if (LinkQueue::fits(lane, size, window_)) return true;
    read_acknowledgements(now);
    return LinkQueue::fits(lane, size, window_);
}

std::size_t Link::waiting_bundle_bytes() const {
    if (!handshake_bytes_) return Bundle::bytes_max;
    // Bundles grow with a long queue, so that a burst does not use up the places of a lane.
    return std::max(window_.size() / 2, queue_.bytes() / (limits::link_queue_frames / 16));
}

bool Link::send_at_once(QueuedFrame& frame, BootTime now) {
    return is_free_for(frame.lane, frame.size, now) && send(frame.message, now);
}

bool Link::send(zmq::message_t& message, BootTime now) {
    const std::size_t bytes = PushSocket::wire_size(message.size());
    if (!socket_->send(message)) return false;
    window_.on_sent(bytes, now.time_since_epoch());
    return true;
}

void Link::read_acknowledgements(BootTime now) {
    const auto progress = handshake_bytes_ ? socket_->progress() : std::nullopt;
    if (!handshake_bytes_ || !progress || progress->acknowledged < *handshake_bytes_) return;
    // A busy driver looks late. That is not the link's delay, and must not shrink the window.
    const BootTime seen = std::min(now, look_at_.value_or(now));
    window_.on_acknowledged(progress->acknowledged - *handshake_bytes_, progress->least_round_trip,
                            seen.time_since_epoch());
}

void Link::plan_look(BootTime now) {  // I2
    look_at_.reset();
    if (const auto began = window_.round_began()) {
        const Duration waited = now.time_since_epoch() - *began;
        look_at_ = now + std::clamp(waited / 8, window_look_min, window_look_max);
    }
}

}  // namespace starling::io
