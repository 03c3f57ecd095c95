// Frames to and from members over TCP, encrypted and authenticated: ZeroMQ with CURVE.
//
//                  dial()             handshake          send(hello)
//   (no link) ──────────> dialling ──────────> connected ──────────> open
//       ^                    │ └─ connect failed ─> asking why ─┐      │
//       └────────────────────┴──── end: LinkEvent, queue dropped ──────┘
//
// Invariants:
//   I1  A peer has at most one link; a link is never reused after its end.
//   I2  HELLO is the first frame on every link: until it is sent the others wait.
//   I3  Frames for a peer wait from dial() on, at most limits::link_queue_frames and _bytes for
//       each lane and limits::all_queues_bytes in all; what is dropped is traced and counted. A
//       bundle takes the place of one frame.
//   I4  Every dial ends in exactly one event, and a connected one in a second: lost.  Only
//       hang_up() and a newer dial() end a link without an event.
//   I5  Nothing here blocks: names are looked up elsewhere, sends that find no room wait their
//       turn.  Names are given up after limits::dial_timeout; a late answer serves the next dial.
//   I6  A link that lost frames because it was cut (disturbances.hpp) ends when the cut does: what
//       passes on a link passes whole.
//   I7  Frames from a peer that is cut off are dropped, except for its last HELLO. That is
//       delivered before the first frame after the cut, because the peer does not send it again.
//   I8  A peer behind a relay is never reported as refused: the relay's death is not the peer's.
//   I9  A name that does not resolve is dialled at its last addresses, and is looked up again
//       every few seconds for as long as a link uses it.
//  I10  The frames of a lane keep their order, and so do all while none has to wait
//       (node/links/lanes.hpp).
//
// Not thread safe: everything happens in the driver's thread; ZeroMQ's I/O thread, the handler of
// its authentication and the resolver share nothing else with it.
#pragma once

#include "base/effects.hpp"
#include "base/moment.hpp"
#include "base/protocol.hpp"
#include "base/trace.hpp"
#include "node/core/core.hpp"
#include "runtime/os/poller.hpp"
#include "runtime/transport/disturbances.hpp"
#include "runtime/transport/inlet.hpp"
#include "runtime/transport/link.hpp"
#include "runtime/transport/probe.hpp"
#include "runtime/transport/relay_caller.hpp"
#include "runtime/transport/resolver.hpp"
#include <starling/error.hpp>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::io {

enum class SendVerdict : std::uint8_t { sent, queued, no_link, queue_full, all_full, too_large };

// Why a frame did not leave: the reason of the trace event send_dropped.
enum class DropReason : std::uint8_t {
    no_link = 1,
    queue_full = 2,
    all_full = 3,
    too_large = 4,
    link_ended = 5,
    link_replaced = 6,
    cut = 7,  // by order of the program
};

struct TransportNumbers {
    std::size_t links = 0;  // with a finished handshake
    std::size_t queued_bytes = 0;
    std::uint64_t frames_sent = 0;
    std::uint64_t frames_received = 0;
    std::uint64_t frames_dropped = 0;
    std::uint64_t frames_ignored = 0;  // received of nobody admitted
    std::uint64_t keys_denied = 0;
};

class Transport final : private Watcher {
public:
    // Errors: bad_address, address_in_use, cannot_listen.
    static Result<std::unique_ptr<Transport>> open(
        const CurvePair& own, const std::string& bind, Poller& poller,
        std::shared_ptr<NameBook> names = std::make_shared<NameBook>());
    ~Transport() override;

    // host:port where others reach this node.
    [[nodiscard]] const std::string& address() const { return inlet_->address(); }

    [[nodiscard]] const AllowList& allowed() const { return inlet_->allowed(); }

    void admit(const NodeId& peer, const CurveKey& curve) { inlet_->allowed().admit(curve, peer); }

    void expel(const CurveKey& curve) { inlet_->allowed().expel(curve); }

    // One of the commands that a core made.  `address` is only looked at by dial and probe.
    void run(const LinkCommand& command, std::string_view address, Moment now);

    // A small frame waits in a bundle until flush().
    SendVerdict send(const NodeId& to, Kind kind, ByteView body, Moment now);
    void flush();

    // Sets the first byte of the frames that are sent from now on.
    void set_level(std::uint8_t level) { level_ = level; }

    [[nodiscard]] const std::shared_ptr<Disturbances>& disturbances() const {
        return disturbances_;
    }

    // Looks after the links: what their monitors say, room to send, names, deadlines.
    void step(Moment now);

    // The caller reads the clock between these two, so that no frame is dated before its arrival.
    node::Backlog collect(std::size_t frames_max);
    void deliver(Moment now, const Inlet::OnFrame& on_frame);

    [[nodiscard]] std::vector<node::LinkEvent> take_events();
    [[nodiscard]] std::vector<TraceRecord> take_traced();

    // Whether there is something to do without waiting.
    [[nodiscard]] bool busy() const { return inlet_->ready() || !events_.empty() || stirred_; }

    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    [[nodiscard]] TransportNumbers numbers() const;

    // Where the links lead that are connected.
    [[nodiscard]] std::vector<Endpoint> reached() const;

    [[nodiscard]] const std::shared_ptr<NameBook>& names() const { return names_; }

    // The HOST:PORT of each name that did not resolve at the last step().
    [[nodiscard]] const std::set<std::string>& unresolved() const { return unresolved_; }

private:
    struct NamedProbe {
        NodeId peer;
        LinkId link;
        std::uint64_t ticket = 0;  // of the resolver, while it is awaited
        BootTime deadline{};
        Ways ways{};
        std::unique_ptr<Probe> probe{};
    };

    // On its way over a slow link.
    struct LateFrame {
        NodeId to;
        LinkId link;
        QueuedFrame frame;
    };

    Transport(const CurvePair& own, Poller& poller, std::shared_ptr<NameBook> names);

    void on_ready() override { stirred_ = true; }

    void dial(const LinkCommand& command, std::string_view address, Moment now);
    void probe(const LinkCommand& command, std::string_view address, Moment now);
    void connect(Link& link, Moment now);
    [[nodiscard]] std::optional<Endpoint> door_to_guest(const Endpoint& relay, const NodeId& guest);
    void probe_next(NamedProbe& probe, Moment now);
    SendVerdict put(Link& link, QueuedFrame& frame);
    void put_bundle(Link& link);
    void flush(Link& link);
    void deliver_late(Moment now);
    void end_lossy(Moment now);
    void take_names(Moment now);
    [[nodiscard]] bool take_name(std::uint64_t ticket, const Ways& ways, Moment now);
    void review_names(BootTime now);
    void step_probes(Moment now);
    [[nodiscard]] std::optional<Probe::Outcome> outcome_of(NamedProbe& probe, Moment now);
    void step_links(Moment now);
    void end(Link& link, Link::End end);
    void drop_queue(Link& link, DropReason reason);
    void drop(const NodeId& to, QueuedFrame& queued, DropReason reason);
    void drop(const NodeId& to, Kind kind, DropReason reason);
    void tell(const NodeId& peer, LinkId link, node::LinkNews news, std::uint32_t detail);
    void trace_denials();
    void keep_door(Moment now);
    std::uint64_t ask_name(const Address& address);

    CurvePair own_;
    Poller& poller_;
    std::optional<RelayCaller> relay_caller_;  // from the first dial to a guest on
    zmq::context_t context_{1, 65'000};        // I/O threads, and the most sockets
    std::unique_ptr<Inlet> inlet_;
    std::shared_ptr<NameBook> names_;
    Resolver resolver_;
    std::set<std::string> unresolved_;
    BootTime review_names_at_{};
    BootTime retry_names_at_{};
    std::uint64_t last_ticket_ = 0;
    std::map<NodeId, std::unique_ptr<Link>> links_;
    std::vector<NamedProbe> probes_;
    std::vector<node::LinkEvent> events_;
    std::vector<TraceRecord> traced_;
    std::shared_ptr<Disturbances> disturbances_ = std::make_shared<Disturbances>();
    std::multimap<BootTime, LateFrame> late_;
    std::set<NodeId> bundling_;  // peers whose bundles may hold frames
    std::set<NodeId> lossy_;     // peers whose links lost frames to a cut
    std::map<NodeId, Bytes> held_hellos_;
    BootTime now_{};  // of the last step() or send()
    std::size_t queued_bytes_ = 0;
    std::uint64_t frames_sent_ = 0;
    std::uint64_t frames_received_ = 0;
    std::uint64_t frames_dropped_ = 0;
    std::uint64_t sent_away_ = 0;  // callers, for want of descriptors, since that was told last
    std::optional<BootTime> told_of_descriptors_;
    bool stirred_ = false;
    std::uint8_t level_ = protocol;
};

}  // namespace starling::io
