// Where every frame comes in: one bound PULL socket behind CURVE and ZAP.
//
//   any dialler ──CURVE handshake──> ZapHandler ──listed key──> frames with their sender's node id
//
// Invariants:
//   I1  The authentication handler is bound before the socket, and outlives it.
//   I2  A frame is handed out only under the id that ZAP attached to it, and only while that id is
//       on the list: expel() works on open connections too.
//   I3  collect() that says `drained` has met EAGAIN; else the next turn must call it again.
//   I4  deliver() hands out only frames that had arrived when collect() returned.
//
// Not thread safe.
#pragma once

#include "base/ids.hpp"
#include "node/core/core.hpp"
#include "runtime/os/curve_pair.hpp"
#include "runtime/os/poller.hpp"
#include "runtime/transport/allow_list.hpp"
#include "runtime/transport/door_keeper.hpp"
#include "runtime/transport/fragments.hpp"
#include "runtime/transport/sockets.hpp"
#include "runtime/transport/zap_handler.hpp"
#include <starling/error.hpp>

#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace starling::io {

class Inlet final : public Watcher {
public:
    using OnFrame = std::function<void(const NodeId& from, ByteView frame)>;

    // Listens on host:port; port 0 takes a free one.  Errors: bad_address, address_in_use,
    // cannot_listen.
    static Result<std::unique_ptr<Inlet>> open(zmq::context_t& context, Poller& poller,
                                               const CurvePair& own, const std::string& bind);
    ~Inlet() override;

    // host:port with the port that was taken.
    [[nodiscard]] const std::string& address() const { return address_; }

    [[nodiscard]] AllowList& allowed() { return allowed_; }

    [[nodiscard]] DoorKeeper& door_keeper() { return door_keeper_; }

    // Takes at most `frames_max` frames from the socket, and holds them for deliver().
    node::Backlog collect(std::size_t frames_max);
    void deliver(const OnFrame& on_frame);

    // Whether collect() would find something.
    [[nodiscard]] bool ready() const { return ready_; }

    void on_ready() override { ready_ = true; }

    // Frames nobody admitted sent, or of several parts.
    [[nodiscard]] std::uint64_t ignored() const { return ignored_; }

private:
    Inlet(zmq::context_t& context, Poller& poller);

    [[nodiscard]] Result<void> bind(const CurvePair& own, const std::string& address);
    void hand_out(zmq::message_t& message, const OnFrame& on_frame);

    Poller& poller_;
    AllowList allowed_;
    ZapHandler handler_;
    zmq::socket_t socket_;
    DoorKeeper door_keeper_;
    std::string address_;
    std::vector<zmq::message_t> collected_;
    Reassembly reassembly_;
    bool watched_ = false;
    bool ready_ = true;
    bool in_parts_ = false;
    std::uint64_t ignored_ = 0;
};

}  // namespace starling::io
