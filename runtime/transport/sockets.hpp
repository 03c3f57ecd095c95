// What the transport adds to cppzmq: the options of a link, calls that never wait, and a monitor
// that the poller can watch.
//
// cppzmq throws if a signal interrupts a call, even one that does not wait. These functions treat
// that as "not now", so a signal handler of an embedding program cannot stop the node.
//
// Not thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/limits.hpp"

#include <zmq.hpp>

#include <cstdint>
#include <optional>

namespace starling::io {

// The longest message on the wire: CURVE puts 33 bytes around a frame (name, nonce, code, flags).
inline constexpr auto wire_bytes_max = static_cast<std::int64_t>(limits::frame_bytes + 33);

[[nodiscard]] inline ByteView view_in(const zmq::message_t& message) {
    return {message.data<std::uint8_t>(), message.size()};
}

// Bounds the size of a message, and notices within half a minute that a peer has fallen silent.
void set_link_options(zmq::socket_t& socket);

// Whether ZMQ_POLLIN or ZMQ_POLLOUT holds now. This also handles the socket's pending commands,
// after which its descriptor falls silent.
[[nodiscard]] bool is_ready(const zmq::socket_t& socket, int event);

// If this returns false, the message is still the caller's.
[[nodiscard]] bool send_now(zmq::socket_t& socket, zmq::message_t& message);

// If this returns false, no message is waiting and the socket's descriptor has fallen silent.
[[nodiscard]] bool receive_now(zmq::socket_t& socket, zmq::message_t& message);

// Reports the connection events of a socket. zmq::monitor_t has no descriptor for a poller.
//
// Destroy it before its socket is closed, because another order can block libzmq's I/O thread.
class SocketMonitor {
public:
    struct Event {
        int number = 0;  // ZMQ_EVENT_*
        int value = 0;   // an errno, or a descriptor
    };

    // Throws zmq::error_t if the process has no descriptors left.
    SocketMonitor(zmq::context_t& context, zmq::socket_t& socket, int events);
    SocketMonitor(const SocketMonitor&) = delete;
    SocketMonitor& operator=(const SocketMonitor&) = delete;
    ~SocketMonitor();

    [[nodiscard]] int fd() const { return pair_.get(zmq::sockopt::fd); }

    // Call this until it returns nothing, because only then does the descriptor fall silent.
    [[nodiscard]] std::optional<Event> next();

private:
    zmq::socket_t& socket_;
    zmq::socket_t pair_;
};

}  // namespace starling::io
