// The two ends of one lane of a routed link: a stream of frames, each after its size.
//
// A path keeps the order of a lane, so a segment that begins too late proves a loss. The sender
// then goes back to what is confirmed. When it hears nothing, it only sends an empty segment, which
// reveals a lost tail. A path that is merely slow therefore carries nothing twice.
//
// Invariants:
//   I1  Frames arrive in order, once and without gaps, whatever happens to segments.
//   I2  Unconfirmed bytes are limited by a window, which shrinks when they begin to queue.
//   I3  A frame that nobody awaits, such as a heartbeat, causes no packet in the other direction.
//   I4  A long frame is in a lane only once until it is confirmed, because its sender's timer may
//       be faster than the path.
//   I5  Only bytes that are sent for the first time are timed. An earlier copy may be what gets
//       confirmed, and one sample that is too short would keep the window at its minimum.
//
// Not thread safe.
#pragma once

#include "base/moment.hpp"
#include "node/routes/route_frames.hpp"

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

namespace starling::node::routes {

class SendStream {
public:
    static constexpr std::size_t window_min = 2 * 1024;
    static constexpr std::size_t window_max = 256 * 1024;

    void push(ByteView header, ByteView body, bool is_awaited);
    // REQUIRES: nothing has been sent.
    void push_front(ByteView header, ByteView body);

    // Asks for the confirmation of all that was pushed.
    void await_all(BootTime now);
    // The path is new, or has been probed again. Call forget_path() before a different one.
    void on_path(Duration round_trip, BootTime now);

    void forget_path() { least_.reset(); }

    // Returns whether more is confirmed than before.
    bool on_confirmation(const Confirmation& confirmation, BootTime now);

    // The next segment to send now, without its link and lane.
    [[nodiscard]] std::optional<Segment> next(BootTime now);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    // All that is not confirmed.
    [[nodiscard]] std::size_t bytes() const { return end_ - confirmed_; }

    // A confirmation is overdue.
    [[nodiscard]] bool is_stalled() const { return timeouts_ > 0; }

    // Zero until it has been measured on this path.
    [[nodiscard]] Duration least_round_trip() const { return least_.value_or(Duration{}); }

private:
    struct Timed {
        std::uint64_t end = 0;
        BootTime sent{};
    };

    [[nodiscard]] ByteView view(std::uint64_t from, std::size_t size) const;
    [[nodiscard]] bool is_waiting(ByteView header, ByteView body);
    [[nodiscard]] bool has_room() const;
    [[nodiscard]] Duration patience() const;
    void on_sample(Duration sample);

    Bytes buffer_;  // its last byte is the one before `end_`
    std::uint64_t confirmed_ = 0;
    std::uint64_t sent_ = 0;
    std::uint64_t ever_sent_ = 0;  // it does not go back after a loss
    std::uint64_t awaited_ = 0;
    std::uint64_t end_ = 0;
    std::vector<std::pair<std::uint64_t, std::size_t>> long_frames_;  // offset and size
    std::uint32_t round_ = 1;
    std::size_t window_ = 8 * window_min;
    bool was_full_ = false;  // the window, since the last sample
    std::optional<Timed> timed_;
    std::optional<Duration> least_;  // of the samples on this path
    Duration round_trip_{};
    std::optional<BootTime> ask_at_;
    bool must_ask_ = false;
    unsigned timeouts_ = 0;
};

class ReceiveStream {
public:
    // Returns for how long its confirmation may wait, if the sender needs one.
    [[nodiscard]] std::optional<Duration> on_segment(const Segment& segment);

    // The next whole frame. After a size that no frame can have, there is none any more.
    [[nodiscard]] std::optional<Bytes> take_frame();

    // Without its link and lane. Returns nothing if there is nothing new to confirm.
    [[nodiscard]] std::optional<Confirmation> take_confirmation();

private:
    Bytes buffer_;
    std::size_t taken_ = 0;  // of the buffer
    std::uint64_t received_ = 0;
    std::uint64_t told_ = 0;
    std::uint32_t gap_round_ = 0;
    bool has_news_ = false;
};

}  // namespace starling::node::routes
