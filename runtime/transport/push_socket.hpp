// One outgoing connection: a PUSH socket that dials once, and the monitor that tells what became of
// it.
//
//   open() ──> dialling ──> connected ──> ended        never reused: a new dial is a new PushSocket
//                  └────────────────────> ended
//
//   I1  The monitor ends before the socket is closed.
//   I2  A descriptor leaves the poller before its socket is closed.
//
// Not thread safe.
#pragma once

#include "node/core/core.hpp"
#include "runtime/os/address.hpp"
#include "runtime/os/curve_pair.hpp"
#include "runtime/os/poller.hpp"
#include "runtime/transport/sockets.hpp"

#include <memory>
#include <optional>

namespace starling::io {

class PushSocket {
public:
    enum class Event : std::uint8_t {
        tcp_connected,
        connected,  // handshake done
        lost,       // the connection ended, before or after the handshake
        not_made,   // the connect failed; the system's reason is not told
        denied,     // the other side refused our key
        stranger,   // what answered speaks another protocol or is no server of this key
    };

    // Starts to dial.  Nothing when the process has no descriptors left; errno says so.
    // `monitor_ready` hears of news, `writable` of room once watch_writable() asked for it.
    static std::unique_ptr<PushSocket> open(zmq::context_t& context, Poller& poller,
                                            const CurvePair& own, const CurveKey& server,
                                            const Endpoint& to);
    ~PushSocket();
    PushSocket(const PushSocket&) = delete;
    PushSocket& operator=(const PushSocket&) = delete;

    // `watcher` hears when there is news, and of room to send while watch_room() is on.
    void watch(Watcher& watcher);
    void watch_room(bool on);

    // What happened next; call until nothing is left.
    [[nodiscard]] std::optional<Event> next_event();

    // False: no room (EAGAIN) or no connection; the message is still the caller's.
    [[nodiscard]] bool send(zmq::message_t& message) { return send_now(socket_, message); }

    // The kernel's statistics of the connection.
    struct Progress {
        std::uint64_t acknowledged = 0;  // bytes, with those of the handshake
        Duration least_round_trip{};
    };

    // Nothing before TCP has connected, or if the system does not tell.
    [[nodiscard]] std::optional<Progress> progress() const;

    // The bytes that TCP carries for a message of this size.
    [[nodiscard]] static std::size_t wire_size(std::size_t message_bytes);

    [[nodiscard]] bool has_room() const { return is_ready(socket_, ZMQ_POLLOUT); }

private:
    PushSocket(zmq::context_t& context, Poller& poller);

    void dial(const CurvePair& own, const CurveKey& server, const Endpoint& to);

    Poller& poller_;
    zmq::socket_t socket_;
    SocketMonitor monitor_;  // I1
    Watcher* watcher_ = nullptr;
    bool watching_room_ = false;
    int tcp_ = -1;  // ZeroMQ owns it
};

}  // namespace starling::io
