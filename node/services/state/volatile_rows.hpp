// The frames that carry volatile keys, and what one node has to send to each peer.
//
// Invariants:
//   I1  A peer is owed keys, not values: it gets the value that is current when there is room.
//   I2  At most volatile_window frames to a peer are unacknowledged, so a link that was stalled
//       does not replay old values.
//   I3  A peer that has missed a frame says so, and is owed every key again.
//   I4  Keys are sent in rounds, so that none starves. The marks that were owed when a round began
//       follow its last key.
//
// Not thread safe.
#pragma once

#include "base/codec.hpp"
#include "base/fields.hpp"
#include "base/ids.hpp"
#include "base/kinds.hpp"
#include "base/limits.hpp"
#include "base/moment.hpp"
#include "crdt/dot.hpp"

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

inline constexpr std::size_t volatile_value_bytes = 1024;
inline constexpr std::size_t volatile_keys_max = 16'384;
inline constexpr std::size_t volatile_rows_per_frame = 64;
inline constexpr std::uint64_t volatile_window = 4;

struct VolatileRow {
    std::string key;
    Bytes value;
    NodeId node;  // its writer
    Boot boot;
    std::uint64_t number = 0;  // among the volatile writes of that boot
    std::uint64_t time = 0;    // hybrid
    std::string agent;
    std::string reason;
    std::string trace;
    Duration left{};
    bool spreads = false;  // its writer did not reach all members, so receivers pass it on

    STARLING_FIELDS(key, value, node, boot, number, time, agent, reason, trace, left, spreads)
};

// A receiver that has missed no frame has reached this write (crdt/volatile_order.hpp).
struct VolatileMark {
    NodeId node;
    Boot boot;
    std::uint64_t number = 0;
    Duration left{};
    bool spreads = false;

    friend bool operator==(const VolatileMark&, const VolatileMark&) = default;

    STARLING_FIELDS(node, boot, number, left, spreads)
};

// The receiver acknowledges every second frame, and each one without rows.
struct VolatileRows {
    static constexpr Kind kind = Kind::volatile_rows;
    static constexpr std::string_view name = "volatile_rows";
    static constexpr std::size_t body_bytes = limits::body_bytes;

    std::uint64_t sequence = 0;  // from 1
    std::vector<VolatileRow> rows;
    std::vector<VolatileMark> marks{};

    STARLING_FIELDS_LATER((sequence, rows), marks)
};

struct VolatileAck {
    static constexpr Kind kind = Kind::volatile_ack;
    static constexpr std::string_view name = "volatile_ack";
    static constexpr std::size_t body_bytes = 64;

    std::uint64_t sequence = 0;
    bool has_missed = false;  // I3

    STARLING_FIELDS(sequence, has_missed)
};

struct VolatilePeer {
    static constexpr Duration probed_after = std::chrono::seconds{1};

    std::set<std::string> owed;  // I1
    std::set<crdt::Origin> owed_marks;
    std::set<std::string> round;  // I4
    std::vector<VolatileMark> round_marks;
    bool is_neighbour = false;
    std::uint64_t sent = 0;
    std::uint64_t acknowledged = 0;
    BootTime sent_at{};

    [[nodiscard]] bool has_room() const { return sent - acknowledged < volatile_window; }  // I2

    // When a frame without rows asks what became of the others.
    [[nodiscard]] std::optional<BootTime> probe_at() const {
        return sent == acknowledged ? std::nullopt : std::optional(sent_at + probed_after);
    }

    [[nodiscard]] bool is_in_round() const { return !round.empty() || !round_marks.empty(); }

    void owe(const std::string& key) {
        if (!round.contains(key)) owed.insert(key);
    }
};

}  // namespace starling::node
