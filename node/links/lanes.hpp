// The frames that wait for one connection, and which of them leaves next. The real transport and
// the simulated network both use it.
//
//   membership ─┐ first; a short frame does not wait for the window
//   votes ──────┤ next; these two may exceed the window by half     ──window──> the connection
//   ordinary ───┤
//   bulk ───────┘ these two share the rest equally
//
// A frame that does not fit into the window leaves in fragments, between which other lanes go on.
//
// Invariants:
//   I1  A lane holds at most limits::link_queue_frames and limits::link_queue_bytes.
//   I2  Within a lane the order is that of push(), and only its first frame can be begun.
//   I3  A long frame is in a lane only once. On a slow link, its sender's timer would otherwise
//       repeat it faster than it leaves.
//
// Not thread safe.
#pragma once

#include "base/kinds.hpp"
#include "base/limits.hpp"
#include "base/moment.hpp"
#include "node/links/send_window.hpp"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

namespace starling::node {

// Of a fragment, beside its share of the frame (runtime/transport/fragments.hpp).
inline constexpr std::size_t fragment_overhead = limits::frame_header_bytes + 4;

// A Frame has a `lane` and a `size`.
template <class Frame>
class Lanes {
public:
    static constexpr std::size_t short_bytes = 1024;  // such a frame or rest is never cut
    static constexpr Duration backlog_period = std::chrono::milliseconds{400};

    // The next frame or fragment to send.
    struct Part {
        Frame* frame = nullptr;
        std::size_t offset = 0;
        std::size_t size = 0;
        bool is_last = false;

        [[nodiscard]] bool is_whole() const { return offset == 0 && is_last; }
    };

    // Whether the window lets this frame leave whole, if nothing waits.
    [[nodiscard]] static bool fits(Lane lane, std::size_t size, const SendWindow& window) {
        return share_of(lane, size, window) == size;
    }

    // I3: whether the frame is long, and `is_same` holds for one that waits.
    template <class Predicate>
    [[nodiscard]] bool repeats(const Frame& frame, const Predicate& is_same) {
        if (frame.size <= short_bytes) return false;
        Row& row = row_of(frame.lane);
        for (std::size_t i = row.first; i < row.frames.size(); ++i) {
            if (row.frames[i].size == frame.size && is_same(row.frames[i])) return true;
        }
        return false;
    }

    [[nodiscard]] bool has_room_for(const Frame& frame) const {
        const Row& row = row_of(frame.lane);
        return row.frames.size() - row.first < limits::link_queue_frames &&
               row.bytes + frame.size <= limits::link_queue_bytes;
    }

    void push(Frame frame) {
        Row& row = row_of(frame.lane);
        row.bytes += frame.size;
        bytes_ += frame.size;
        row.frames.push_back(std::move(frame));
    }

    // For HELLO. REQUIRES: nothing has left yet.
    void push_front(Frame frame) {
        std::vector<Frame>& frames = row_of(frame.lane).frames;
        push(std::move(frame));
        std::rotate(frames.begin(), frames.end() - 1, frames.end());
    }

    // Nothing if all lanes are empty, or the window is full. Without a window, nothing waits.
    [[nodiscard]] std::optional<Part> next(const SendWindow* window) {
        if (empty()) return std::nullopt;
        const Lane lane = next_lane();
        Row& row = row_of(lane);
        Frame& frame = row.frames[row.first];
        const std::size_t rest = frame.size - row.begun;
        const std::size_t share = window == nullptr ? rest : share_of(lane, rest, *window);
        if (share == 0) return std::nullopt;
        return Part{&frame, row.begun, share, share == rest};
    }

    // The part of next() has left.
    void pop(const Part& part) {
        const Lane lane = part.frame->lane;
        Row& row = row_of(lane);
        row.begun += part.size;
        if (part.is_last) {
            row.bytes -= row.begun;
            bytes_ -= std::exchange(row.begun, 0);
            row.drop_first();
        }
        const auto size = static_cast<std::int64_t>(part.size);
        if (lane >= Lane::ordinary) bulk_lead_ += lane == Lane::bulk ? size : -size;
        if (is_empty(Lane::ordinary) || is_empty(Lane::bulk)) bulk_lead_ = 0;
        if (is_empty(Lane::bulk)) backlog_since_.reset();
    }

    // Call it after something has left. True: bulk data has been waiting for so long that the
    // receiver should hear of it (BacklogNotice).
    [[nodiscard]] bool take_backlog_notice(Duration now) {
        if (is_empty(Lane::bulk)) return false;
        if (!backlog_since_) backlog_since_ = now;
        if (now - *backlog_since_ < backlog_period) return false;
        backlog_since_ = now;
        return true;
    }

    // Shows `visit` each frame, and forgets them all.
    template <class Visit>
    void clear(const Visit& visit) {
        Lanes all = std::exchange(*this, {});
        for (Row& row : all.rows_) {
            for (std::size_t i = row.first; i < row.frames.size(); ++i) visit(row.frames[i]);
        }
    }

    [[nodiscard]] bool empty() const { return bytes_ == 0; }

    [[nodiscard]] bool is_empty(Lane lane) const { return row_of(lane).bytes == 0; }

    [[nodiscard]] std::size_t bytes() const { return bytes_; }

private:
    // A deque would allocate for each of the idle connections of a large simulated mesh.
    struct Row {
        std::vector<Frame> frames;
        std::size_t first = 0;
        std::size_t begun = 0;  // the bytes of the first frame that have left
        std::size_t bytes = 0;

        void drop_first() {
            frames[first++] = Frame{};
            if (2 * first < frames.size()) return;
            frames.erase(frames.begin(), frames.begin() + static_cast<std::ptrdiff_t>(first));
            first = 0;
        }
    };

    // How many of these bytes may leave now. Waiting for a quarter of the window keeps fragments
    // from becoming ever smaller.
    [[nodiscard]] static std::size_t share_of(Lane lane, std::size_t rest,
                                              const SendWindow& window) {
        if (lane == Lane::membership && rest <= short_bytes) return rest;
        const std::size_t most = window.size() + (lane <= Lane::votes ? window.size() / 2 : 0);
        const std::size_t room = most - std::min(most, window.under_way());
        if (rest <= room) return rest;
        if (room < std::max(short_bytes, window.size() / 4)) return 0;
        return rest - room < short_bytes / 4 ? rest : room;
    }

    [[nodiscard]] Lane next_lane() const {
        if (!is_empty(Lane::membership)) return Lane::membership;
        if (!is_empty(Lane::votes)) return Lane::votes;
        return is_empty(Lane::ordinary) || bulk_lead_ < 0 ? Lane::bulk : Lane::ordinary;
    }

    [[nodiscard]] Row& row_of(Lane lane) { return rows_[static_cast<std::size_t>(lane)]; }

    [[nodiscard]] const Row& row_of(Lane lane) const {
        return rows_[static_cast<std::size_t>(lane)];
    }

    std::size_t bytes_ = 0;
    std::array<Row, lane_count> rows_{};
    std::int64_t bulk_lead_ = 0;  // in bytes over the ordinary lane, while both have frames
    std::optional<Duration> backlog_since_;
};

}  // namespace starling::node
