// Several frames for one peer in one ZeroMQ message. Each message costs about twelve system calls
// and two thread switches, however small it is.
//
//   bundle = header with the kind 0, and then for each frame: size u16 (big-endian), frame
//
// Not thread safe.
#pragma once

#include "base/bytes.hpp"
#include "runtime/transport/queued_frame.hpp"

#include <cstddef>
#include <functional>
#include <vector>

namespace starling::io {

class Bundle {
public:
    // These bound how long a heartbeat waits behind a bundle, and the work of one message.
    static constexpr std::size_t frames_max = 64;
    static constexpr std::size_t bytes_max = 32 * 1024;

    // Frames of the membership lane travel alone, so that they leave at once.
    [[nodiscard]] static bool may_hold(Kind kind, std::size_t body_bytes);

    [[nodiscard]] bool empty() const { return frames_ == 0; }

    [[nodiscard]] bool has_room_for(std::size_t body_bytes) const;

    // REQUIRES: may_hold() and has_room_for().
    void add(ByteView header, ByteView body);

    // The size of its message, at most.
    [[nodiscard]] std::size_t size() const { return limits::frame_header_bytes + bytes_.size(); }

    // Empties the bundle. A single frame is sent as itself. REQUIRES: !empty().
    [[nodiscard]] QueuedFrame take();

    // The same with separate messages for each lane, so that those which have to wait can overtake
    // each other. Only a single frame may exceed `message_bytes`.
    [[nodiscard]] std::vector<QueuedFrame> take_by_lane(std::size_t message_bytes);

private:
    Bytes bytes_;
    std::size_t frames_ = 0;
};

// Visits the frames of a message in order. A message that is not a well-formed bundle is one frame,
// so the node refuses and counts a malformed bundle like any frame of an unknown kind.
void for_each_frame(ByteView message, const std::function<void(ByteView)>& visit);

[[nodiscard]] std::size_t frames_in(ByteView message);

}  // namespace starling::io
