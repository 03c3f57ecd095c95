// Shuts the door while the process has no descriptors for callers, and bounds slow handshakes.
//
//   accept() fails ──monitor──> step(): who waits is sent away, packets of others are dropped
//                                  └──100 ms, and again until there are descriptors──> open
//
// ZeroMQ's I/O thread tries to accept for as long as somebody waits at the door, and would take a
// whole processor for it.  Who is sent away sees a connection that ended, and dials again; who
// comes while the door is shut is let in when it opens, as his system asks again.
//
// Invariants:
//   I1  The door is not shut while there are descriptors.
//   I2  The monitor is read in every turn: one that is not read grows.
//   I3  A handshake may take long, for the sake of slow links. But of the callers that have sent no
//       frame after `usual_handshake`, only the newest `slow_handshakes_max` keep their sockets.
//
// Not thread safe.
#pragma once

#include "base/moment.hpp"
#include "runtime/os/descriptor.hpp"
#include "runtime/os/poller.hpp"
#include "runtime/transport/sockets.hpp"

#include <cstddef>
#include <map>
#include <optional>

namespace starling::io {

class DoorKeeper final : public Watcher {
public:
    static constexpr std::size_t slow_handshakes_max = 128;
    static constexpr Duration usual_handshake = std::chrono::seconds{3};

    DoorKeeper(zmq::context_t& context, Poller& poller) : context_(context), poller_(poller) {}

    // Looks after a socket that is about to be bound to `listener`. Throws zmq::error_t if the
    // process has too few descriptors.
    void watch(zmq::socket_t& socket, int listener);
    // Before the socket is closed.
    void stop();

    // How many callers were sent away just now; nothing: the door stays as it is, or opens.
    [[nodiscard]] std::optional<std::size_t> step(BootTime now);

    // A message came, so the handshake of its connection is over.
    void on_message(zmq::message_t& message);

    // When step() has to look whether it may open, or has to end handshakes.
    [[nodiscard]] std::optional<BootTime> next_deadline() const {
        return earlier(opens_at_, review_at_);
    }

    // Whether step() would find something.
    [[nodiscard]] bool is_stirred() const { return stirred_; }

    void on_ready() override { stirred_ = true; }

private:
    [[nodiscard]] std::optional<int> next_failure(BootTime now);
    void end_slow_handshakes(BootTime now);
    [[nodiscard]] bool has_room();
    void open();
    [[nodiscard]] std::size_t shut(BootTime now);

    zmq::context_t& context_;
    Poller& poller_;
    std::optional<SocketMonitor> monitor_;
    int listener_ = -1;                 // the socket's
    Descriptor reserve_;                // given up for a moment to take callers
    std::optional<BootTime> opens_at_;  // the door is shut
    std::map<int, BootTime> callers_;   // without a frame so far: their descriptors, and since when
    std::optional<BootTime> review_at_;
    bool stirred_ = false;
};

}  // namespace starling::io
