// Shuts the door while the process has no descriptors for callers.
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
//   I2  The monitor hears of failed accepts alone, and is read in every turn: one that is not read
//       grows.
//
// Not thread safe.
#pragma once

#include "base/moment.hpp"
#include "runtime/os/descriptor.hpp"
#include "runtime/os/poller.hpp"
#include "runtime/os/zmq_socket.hpp"

#include <cstddef>
#include <optional>

namespace starling::io {

class DoorKeeper final : public Watcher {
public:
    DoorKeeper(const Context& context, Poller& poller) : context_(context), poller_(poller) {}

    // Looks after a socket that is about to be bound to `listener`.  False: errno says why not.
    [[nodiscard]] bool watch(const Socket& socket, int listener);
    // Before the socket is closed.
    void stop(const Socket& socket);

    // How many callers were sent away just now; nothing: the door stays as it is, or opens.
    [[nodiscard]] std::optional<std::size_t> step(BootTime now);

    // When step() has to look whether it may open.
    [[nodiscard]] std::optional<BootTime> next_deadline() const { return opens_at_; }

    // Whether step() would find something.
    [[nodiscard]] bool is_stirred() const { return stirred_; }

    void on_ready() override { stirred_ = true; }

private:
    [[nodiscard]] std::optional<int> next_failure();
    [[nodiscard]] bool has_room();
    void open();
    [[nodiscard]] std::size_t shut(BootTime now);

    const Context& context_;
    Poller& poller_;
    Socket monitor_;
    int listener_ = -1;                 // the socket's
    Descriptor reserve_;                // given up for a moment to take callers
    std::optional<BootTime> opens_at_;  // the door is shut
    bool stirred_ = false;
};

}  // namespace starling::io
