// Several frames for one peer in one ZeroMQ message. Each message costs about twelve system calls
// and two thread switches, however small it is.
//
//   bundle = header with the kind 0, and then for each frame: size u16 (big-endian), frame
//
// Not thread safe.
#pragma once

#include "base/bytes.hpp"
#include "runtime/transport/link_queue.hpp"

#include <cstddef>
#include <functional>

namespace starling::io {

class Bundle {
public:
    // These bound how long a heartbeat waits behind a bundle, and the work of one message.
    static constexpr std::size_t frames_max = 64;
    static constexpr std::size_t bytes_max = 32 * 1024;

    // Urgent frames travel alone, so that they can overtake others in a link's queue.
    [[nodiscard]] static bool may_hold(Kind kind, std::size_t body_bytes);

    [[nodiscard]] bool empty() const { return frames_ == 0; }

    [[nodiscard]] bool has_room_for(std::size_t body_bytes) const;

    // REQUIRES: may_hold() and has_room_for().
    void add(ByteView header, ByteView body);

    // Empties the bundle. A single frame is sent as itself. REQUIRES: !empty().
    [[nodiscard]] QueuedFrame take();

private:
    Bytes bytes_;
    std::size_t frames_ = 0;
};

// Visits the frames of a message in order. A message that is not a well-formed bundle is one frame,
// so the node refuses and counts a malformed bundle like any frame of an unknown kind.
void for_each_frame(ByteView message, const std::function<void(ByteView)>& visit);

[[nodiscard]] std::size_t frames_in(ByteView message);

}  // namespace starling::io
