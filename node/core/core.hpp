// NodeCore: one node without its sockets, disk and clocks.  It opens frames, hands each to one
// core, and is the only place where cores learn of each other.
//
//      frame / link event / call / fetched records / tick        (real driver or simulator)
//                         |
//                     NodeCore ── links, gossip, store, registers, auctions
//                         |
//                      Effects
//
// Invariants:
//   I1  Same constructor arguments and same inputs give the same effects, on every machine.
//   I2  A frame that is refused changes no core; it is counted and traced.
//   I3  on_tick() is idempotent: early, late and repeated calls are harmless.
//
// Not thread safe.
#pragma once

#include "base/crypto.hpp"
#include "base/effects.hpp"
#include "base/ids.hpp"
#include "base/invariants.hpp"
#include "base/moment.hpp"
#include "base/records.hpp"
#include "node/kit/inputs.hpp"
#include <starling/error.hpp>

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace starling {
struct TaskInfo;
}

namespace starling::node {

struct FrameHeader;  // node/links/envelope.hpp

// The canonical bytes of values, and when each expires in milliseconds since 1970.
using ValueDeadlines = std::vector<std::pair<Bytes, std::uint64_t>>;

// Whether a turn left input unread: then silence proves nothing and no judge's clock moves.
enum class Backlog : std::uint8_t { drained, left };

enum class FrameVerdict : std::uint8_t {
    handled,
    malformed,  // header or body
    unknown_version,
    unknown_kind,
    not_admitted,  // sender holds no valid certificate, or was removed
    unknown_link,  // no HELLO yet: answered with REJECT
    old_link,      // of a connection that a newer one replaced
    foreign_mesh,
    over_quota,
    refused,  // by the core; its own verdict is in the trace
};

// The parts of a node that check their invariants. Each has its own schedule in the simulator, so
// that a large store does not make the checks of small, short-lived state rare.
enum class CheckedPart : std::uint8_t { store, tasks, services };

inline constexpr std::array checked_parts{CheckedPart::store, CheckedPart::tasks,
                                          CheckedPart::services};

class NodeCore {
public:
    struct Parts;  // node/core/parts.hpp: for node/core alone

    // Reads back what the node knew; first effects (admissions, dials) go to `out`.
    // `verifier` and `records` outlive the call, `verifier` also the core.
    NodeCore(Setup setup, const Verifier& verifier, const RecordSource& records, Moment now,
             Effects& out);
    ~NodeCore();
    NodeCore(const NodeCore&) = delete;
    NodeCore& operator=(const NodeCore&) = delete;

    // `from` is who the transport authenticated.
    FrameVerdict on_frame(const NodeId& from, ByteView frame, Moment now, Effects& out);
    void on_link(const LinkEvent& event, Moment now, Effects& out);

    // The driver offers each frame for another node once its gate lets it pass. True: the link is
    // routed, so the node has taken the frame, and needs a turn. False: the transport sends it.
    [[nodiscard]] bool route(const NodeId& to, Kind kind, ByteView body, Moment now);
    // The frames that have arrived over routed links. After each on_frame(), the driver passes them
    // to on_frame() in order, so that it sees them like any others.
    [[nodiscard]] std::vector<RoutedFrame> take_routed();

    // A call of a local program (node/calls/): answered through Effects::answer, once, or as a
    // stream.
    void on_call(CallId call, ByteView request, Moment now, Effects& out);
    // The caller is gone: its streams and waits end without an answer.
    void on_call_ended(CallId call);

    void on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records, Moment now,
                    Effects& out);
    // At the start of every turn.
    void on_health(const DriverHealth& health, Effects& out);
    // The HOST:PORT of each name that the transport cannot resolve at present.
    void on_unresolved_names(const std::set<std::string>& names);

    // At the end of every turn.
    void on_tick(Moment now, Backlog backlog, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    [[nodiscard]] const NodeId& id() const;

    // Another process runs with this node's key and this boot, or a copy of its disk wrote under
    // it: this process must stop, and its next one needs a boot above the one returned.
    [[nodiscard]] std::optional<Boot> superseded() const;

    // Where that process listens; empty if this node has not seen its claim.
    [[nodiscard]] std::vector<std::string> rival_addresses() const;

    // Error node_removed: this node is no longer a member, so its process must stop once the
    // records of this turn are durable.
    [[nodiscard]] std::optional<Error> removed() const;

    [[nodiscard]] bool is_removed(const NodeId& node) const;

    // The error of removed(), or level_unsupported: the process must stop in the same way.
    [[nodiscard]] std::optional<Error> must_stop() const;

    // The level of the mesh, for the first byte of every frame that leaves from now on.
    [[nodiscard]] std::uint8_t level() const;

    // Joined (or alone by choice) and able to serve: /readyz.
    [[nodiscard]] bool ready() const;

    struct Memory {
        std::uint64_t limit = 0;          // 0: there is none
        std::uint64_t for_responses = 0;  // promised to those whose large values are being read
        bool is_low = false;              // the node refuses new data
        bool is_awaited = false;          // by a response, so the driver must measure it often
    };

    [[nodiscard]] Memory memory() const;

    // The values in memory, including expired ones that have not been removed yet.
    [[nodiscard]] std::size_t stored_values() const;

    // The concurrent values of a key that have a deadline, including expired ones, each with that
    // deadline. No call returns this; the simulator checks watches with it.
    [[nodiscard]] ValueDeadlines sibling_deadlines(const std::string& key) const;

    // The tasks that these nodes know, merged as in a listing. The simulator looks at them this
    // way, because a listing would add traffic. Each node comes with the time on its clock.
    [[nodiscard]] static std::vector<TaskInfo> tasks_of(
        std::span<const std::pair<const NodeCore*, BootTime>> nodes);

    // The time by which this node dates events and decides what has expired.
    [[nodiscard]] WallTime mesh_time(Moment now) const;

    // For the simulator and tests. From now on, the node also ticks the cores and services that no
    // input concerns, and check() reports the first one that had work.
    void audit_ticks();

    // For the simulator and tests, between inputs. It may visit all of the part's state.
    void check(CheckedPart part, Invariants& found) const;

private:
    friend struct Tamper<NodeCore>;

    FrameVerdict open(const NodeId& from, const FrameHeader& header, ByteView body, Moment now,
                      Effects& out);
    FrameVerdict check_link(const NodeId& from, const FrameHeader& header, Moment now,
                            Effects& out);

    std::unique_ptr<Parts> parts_;
};

}  // namespace starling::node
