// One outgoing link: from the command to dial until it ends, with the frames that wait for it.
//
//   naming ──> dialling ──> connected ──> open          (open: HELLO is on its way, all may follow)
//                ^ └───────> asking ──> ended           (a failed connect is repeated plainly: its
//                └── next of ways ───────┘               errno is the reason)
//
//   I1  Each dial has limits::dial_timeout from its own beginning: what a name server took is not
//       counted. Once TCP has connected, the handshake has limits::handshake_timeout.
//   I2  While the window is full, nothing wakes the driver for an acknowledgement. So the link has
//       a deadline to look, which is the later the longer the link has waited.
//
// Not thread safe.
#pragma once

#include "base/ids.hpp"
#include "base/limits.hpp"
#include "base/moment.hpp"
#include "node/core/core.hpp"
#include "runtime/os/poller.hpp"
#include "runtime/transport/bundle.hpp"
#include "runtime/transport/fragments.hpp"
#include "runtime/transport/probe.hpp"
#include "runtime/transport/push_socket.hpp"
#include "runtime/transport/ways.hpp"

#include <cstdint>
#include <memory>
#include <optional>

namespace starling::io {

class Link final : public Watcher {
public:
    struct End {
        node::LinkNews news{};
        std::uint32_t detail = 0;
    };

    Link(Poller& poller, const NodeId& peer, LinkId id, const CurveKey& curve, BootTime now);

    [[nodiscard]] const NodeId& peer() const { return peer_; }

    [[nodiscard]] LinkId id() const { return id_; }

    [[nodiscard]] const CurveKey& curve() const { return curve_; }

    [[nodiscard]] bool is_connected() const {
        return state_ == State::connected || state_ == State::open;
    }

    [[nodiscard]] const Endpoint& dialled() const { return to_; }

    [[nodiscard]] LinkQueue& queue() { return queue_; }

    [[nodiscard]] std::optional<BootTime> deadline() const;

    // The question to the resolver that this link waits for; zero is none.
    std::uint64_t ticket = 0;

    // The frames that wait for Transport::flush().
    Bundle bundle;

    // Where to dial.
    Ways ways;
    std::optional<Address> name;  // that they come from, unless the address was numeric
    bool is_relayed = false;      // the ways lead to the peer's relay

    void connect(std::unique_ptr<PushSocket> socket, const Endpoint& to, BootTime now);

    // Reads the monitor and the clock.  `connected` is set when the handshake came to its end now.
    [[nodiscard]] std::optional<End> step(Moment now, bool& connected);

    // Sends HELLO, which opens the link; false when it is open or not connected.
    bool greet(QueuedFrame& hello);

    // Hands over what waits, as far as there is room; returns the number of frames. `level` is the
    // mesh's: the peer may not know fragments and notices of a backlog.
    std::size_t flush(std::uint8_t level, BootTime now);

    // False when others wait, the window is full, or the link is not open.
    [[nodiscard]] bool is_free_for(Lane lane, std::size_t size, BootTime now);

    // The size of a bundle that has to wait. Its first frame arrives only with its last, which
    // would take seconds on a slow link.
    [[nodiscard]] std::size_t waiting_bundle_bytes() const;

    // Hands one frame over at once; false when the link is not free, or the socket has no room.
    [[nodiscard]] bool send_at_once(QueuedFrame& frame, BootTime now);

    void on_ready() override { stirred_ = true; }

private:
    enum class State : std::uint8_t { naming, dialling, asking, connected, open };

    [[nodiscard]] std::optional<End> on_event(PushSocket::Event event, Moment now, bool& connected);
    [[nodiscard]] std::optional<End> step_asking(Moment now);
    void ask_why(Moment now);
    [[nodiscard]] bool send(zmq::message_t& message, BootTime now);
    void read_acknowledgements(BootTime now);
    void plan_look(BootTime now);

    Poller& poller_;
    NodeId peer_;
    LinkId id_;
    CurveKey curve_;
    BootTime deadline_;  // of the name server, then of the dial, then of the handshake
    State state_ = State::naming;
    bool stirred_ = true;
    Endpoint to_;
    BootTime dialled_at_{};
    std::unique_ptr<PushSocket> socket_;
    std::unique_ptr<Probe> probe_;
    LinkQueue queue_;
    node::SendWindow window_;
    std::optional<std::uint64_t> handshake_bytes_;  // nothing: the link has no window
    std::optional<BootTime> look_at_;               // I2
};

}  // namespace starling::io
