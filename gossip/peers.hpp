// What every linked peer last showed: its roots, its lag, when it was heard.
//
// Invariants:
//   I1  A difference of roots starts a reconciliation at once at HELLO.  Later it does so only when
//       it is seen twice at least `settle` apart: news under way need no reconciliation.
//
// Not thread safe.
#pragma once

#include "base/hash_index.hpp"
#include "base/ids.hpp"
#include "base/moment.hpp"
#include "gossip/messages.hpp"

#include <cstdint>
#include <optional>
#include <span>
#include <utility>
#include <vector>

namespace starling::gossip {

// Watches one root of one peer.
class Difference {
public:
    static constexpr Duration settle = std::chrono::seconds{1};

    // True when it is time to reconcile (I1).
    bool observe(bool equal, bool at_once, BootTime now);

    [[nodiscard]] bool is_open() const { return since_.has_value(); }

private:
    std::optional<BootTime> since_;
};

// Set in the sequence of a ping that only measures a round trip. Failure detection ignores it.
inline constexpr std::uint32_t measuring_ping = 1U << 31U;

struct Peer {
    // A link that carries nothing for a while would pile up questions, each answered with a table.
    static constexpr Duration answered_within = std::chrono::seconds{5};

    [[nodiscard]] bool awaits_entries(BootTime now) const {
        return compared && now - *compared < answered_within;
    }

    bool is_up = false;  // our connection to it
    BootTime up_since{};
    BootTime heard{};
    BootTime reached{};  // a frame of it came here last, if only one that was refused
    std::optional<Roots> shown;
    std::optional<BootTime> state_equal;  // when its state root last equalled ours
    Difference table;
    Difference state;
    std::optional<BootTime> compared;  // our digest went out, and no entries came since
    bool digest_due = false;           // once the link is up
    bool state_due = false;
    bool opinions_due = false;
    std::optional<BootTime> told_dead;  // when we last told it that it is dead
    Duration lag{};                     // of its disk or its loop

    std::uint32_t measuring = 0;           // the sequence of the last measuring ping
    BootTime measured{};                   // when it was sent
    std::optional<Duration> first_sample;  // that the ping is to confirm
};

class Peers {
public:
    // `scramble` keeps others from choosing ids that collide.
    explicit Peers(std::uint64_t scramble) : peers_(scramble) {}

    // Makes an entry when there is none.  It lives until the next at() or erase() of another.
    Peer& at(const NodeId& id);

    [[nodiscard]] Peer* find(const NodeId& id);
    [[nodiscard]] const Peer* find(const NodeId& id) const;

    void erase(const NodeId& id);

    // Its last frame. Only the last 64 peers that were erased are remembered.
    [[nodiscard]] std::optional<BootTime> last_heard(const NodeId& id) const;

    // Its heartbeat has told for how long its oldest write has waited for the disk.
    void note_disk_wait(const NodeId& id, Duration wait, BootTime now);

    // Whether that was long when it was last heard. This outlasts the link, like last_heard().
    [[nodiscard]] bool had_stalled_disk(const NodeId& id) const;

    [[nodiscard]] bool is_up(const NodeId& id) const;

    // Everybody a frame can be sent to now, ascending.
    [[nodiscard]] const std::vector<NodeId>& links() const { return links_; }

    void set_up(const NodeId& id, bool up, BootTime now = {});

    // When all of `neighbours` last showed our state root, none when one never did.
    [[nodiscard]] std::optional<BootTime> state_equal(std::span<const NodeId> neighbours) const;

private:
    HashIndex<NodeId, Peer> peers_;
    std::vector<NodeId> links_;
    std::vector<std::pair<NodeId, BootTime>> lost_;      // with their last frame, the oldest first
    std::vector<std::pair<NodeId, BootTime>> stalling_;  // with the heartbeat that told it
};

}  // namespace starling::gossip
