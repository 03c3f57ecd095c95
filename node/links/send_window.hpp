// How many bytes a connection may have under way, so that a heartbeat waits only briefly behind
// them.
//
// The kernels at both ends would take megabytes, which a slow link needs minutes for. The window
// holds the rest back in the node, where other frames can overtake it (lanes.hpp). It reads TCP's
// own acknowledgements, so it costs no frame.
//
//   the window is full ──> a round: how long until the last byte is acknowledged?
//        quick: it doubles        slow: it shrinks to what the link carries in the allowed time
//
// Invariants:
//   I1  It grows only while it is full, and an unused one falls back to `idle_bytes`, because the
//       link may have become slow meanwhile.
//   I2  A delay that the smallest window does not shorten is other traffic's. Up to `ambient_max`
//       of it counts as part of the round trip, or that traffic would starve this connection.
//   I3  A longer delay that a larger window does not lengthen is distance. The kernel keeps its
//       least round trip for minutes after a node has moved to a much longer link.
//
// Times are those of any one clock. Not thread safe.
#pragma once

#include "base/moment.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>

namespace starling::node {

class SendWindow {
public:
    static constexpr std::size_t bytes_min = 2 * 1024;
    static constexpr std::size_t first_bytes = 4 * 1024;
    static constexpr std::size_t idle_bytes = 16 * 1024;
    static constexpr std::size_t bytes_max = 16 * 1024 * 1024;
    // Of waiting behind the connection's own bytes; or half of the round trip, if that is more.
    static constexpr Duration allowed_delay = std::chrono::milliseconds{150};
    static constexpr Duration ambient_max = std::chrono::milliseconds{400};

    [[nodiscard]] std::size_t size() const { return size_; }

    [[nodiscard]] std::size_t under_way() const { return sent_ - acknowledged_; }

    // Call it before the window is used.
    void age(Duration now);

    void on_sent(std::size_t bytes, Duration now);

    // `total` counts from the first byte of on_sent().
    void on_acknowledged(std::uint64_t total, Duration least_round_trip, Duration now);

    // A frame has to wait, although all acknowledgements so far were reported.
    void on_full(Duration now);

    // While a round is being timed: when its last byte was sent.
    [[nodiscard]] std::optional<Duration> round_began() const;

private:
    struct Round {
        std::uint64_t end = 0;
        Duration began{};
    };

    void resize(Duration took, Duration least_round_trip);

    std::size_t size_ = first_bytes;
    std::uint64_t sent_ = 0;
    std::uint64_t acknowledged_ = 0;
    Duration sent_at_{};
    Duration used_at_{};
    Duration ambient_{};
    Duration least_delay_{};  // since the window was last at its smallest (I3)
    std::optional<Round> round_;
};

}  // namespace starling::node
