#include "runtime/transport/push_socket.hpp"

#include "base/assert.hpp"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <string>

namespace starling::io {
namespace {

constexpr int watched_events =
    ZMQ_EVENT_CONNECTED | ZMQ_EVENT_CLOSED | ZMQ_EVENT_DISCONNECTED |
    ZMQ_EVENT_HANDSHAKE_SUCCEEDED | ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL |
    ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL | ZMQ_EVENT_HANDSHAKE_FAILED_AUTH;

// The beginning of Linux's tcp_info, of which the C library declares too little.
struct KernelTcpInfo {
    std::array<std::uint64_t, 15> before;
    std::uint64_t bytes_acked;
    std::array<std::uint32_t, 5> between;
    std::uint32_t min_rtt_us;
};

std::optional<PushSocket::Event> meaning_of(int event) {
    switch (event) {
        case ZMQ_EVENT_CONNECTED:
            return PushSocket::Event::tcp_connected;
        case ZMQ_EVENT_HANDSHAKE_SUCCEEDED:
            return PushSocket::Event::connected;
        case ZMQ_EVENT_HANDSHAKE_FAILED_AUTH:
            return PushSocket::Event::denied;
        case ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL:
            return PushSocket::Event::stranger;
        case ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL:
        case ZMQ_EVENT_DISCONNECTED:
            return PushSocket::Event::lost;
        case ZMQ_EVENT_CLOSED:
            return PushSocket::Event::not_made;
        default:
            return std::nullopt;
    }
}

}  // namespace

PushSocket::PushSocket(zmq::context_t& context, Poller& poller)
    : poller_(poller),
      socket_(context, zmq::socket_type::push),
      monitor_(context, socket_, watched_events) {}

std::unique_ptr<PushSocket> PushSocket::open(zmq::context_t& context, Poller& poller,
                                             const CurvePair& own, const CurveKey& server,
                                             const Endpoint& to) {
    try {
        std::unique_ptr<PushSocket> push(new PushSocket(context, poller));
        push->dial(own, server, to);
        return push;
    } catch (const zmq::error_t& error) {
        errno = error.num();
        return nullptr;
    }
}

void PushSocket::dial(const CurvePair& own, const CurveKey& server, const Endpoint& to) {
    set_link_options(socket_);
    socket_.set(zmq::sockopt::reconnect_ivl, -1);
    socket_.set(zmq::sockopt::immediate, true);
    socket_.set(zmq::sockopt::sndhwm, 64);
    socket_.set(zmq::sockopt::handshake_ivl, 0);  // the link has the deadline
    socket_.set(zmq::sockopt::ipv6, to.family() == AF_INET6);
    socket_.set(zmq::sockopt::curve_serverkey, zmq::buffer(server.bytes));
    socket_.set(zmq::sockopt::curve_publickey, zmq::buffer(own.key.bytes));
    socket_.set(zmq::sockopt::curve_secretkey, zmq::buffer(own.secret));
    socket_.connect("tcp://" + to.text());
}

PushSocket::~PushSocket() {
    if (watcher_ == nullptr) return;
    watch_room(false);
    poller_.remove(monitor_.fd());  // I2
}

void PushSocket::watch(Watcher& watcher) {
    STARLING_ASSERT(watcher_ == nullptr);
    watcher_ = &watcher;
    poller_.add(monitor_.fd(), Interest::readable, watcher);
}

void PushSocket::watch_room(bool on) {
    if (on == watching_room_) return;
    watching_room_ = on;
    if (on) {
        poller_.add(socket_.get(zmq::sockopt::fd), Interest::readable, *watcher_);
    } else {
        poller_.remove(socket_.get(zmq::sockopt::fd));
    }
}

std::optional<PushSocket::Progress> PushSocket::progress() const {
    KernelTcpInfo info{};
    socklen_t size = sizeof info;
    // ZeroMQ's thread may have closed the descriptor. The figures are then wrong until the monitor
    // reports that, which is harmless, but the sanitizer's getsockopt() would report a race.
    const auto failed = ::syscall(SYS_getsockopt, tcp_, IPPROTO_TCP, TCP_INFO, &info, &size);
    if (failed != 0 || size < sizeof info || info.bytes_acked == 0) return std::nullopt;
    return Progress{info.bytes_acked, std::chrono::microseconds{info.min_rtt_us}};
}

// ZMTP puts flags and a size of one or eight bytes before the box of CURVE.
std::size_t PushSocket::wire_size(std::size_t message_bytes) {
    const std::size_t boxed =
        message_bytes + static_cast<std::size_t>(wire_bytes_max) - limits::frame_bytes;
    return boxed + (boxed <= UINT8_MAX ? 2 : 9);
}

std::optional<PushSocket::Event> PushSocket::next_event() {
    while (const auto event = monitor_.next()) {
        if (event->number == ZMQ_EVENT_CONNECTED) tcp_ = event->value;
        if (const auto meaning = meaning_of(event->number)) return meaning;
    }
    return std::nullopt;
}

}  // namespace starling::io
