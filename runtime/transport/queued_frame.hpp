// A frame, or a bundle of frames, as the message that will carry it.
//
// Not thread safe.
#pragma once

#include "base/kinds.hpp"
#include "base/limits.hpp"
#include "node/links/envelope.hpp"
#include "runtime/transport/sockets.hpp"

#include <cstddef>
#include <span>

namespace starling::io {

// The kind in the header of a bundle or a fragment, which only the transport sees.
inline constexpr Kind wrapper_kind{0};

struct QueuedFrame {
    Kind kind{};
    Lane lane{};
    std::size_t size = 0;  // of the message, which is empty once a socket took it
    zmq::message_t message;
    std::size_t frames = 1;  // It is more in a bundle.
};

[[nodiscard]] inline QueuedFrame framed(const node::FrameHeader& header, ByteView body) {
    const std::size_t size = limits::frame_header_bytes + body.size();
    QueuedFrame frame{header.kind, lane_of(header.kind), size, zmq::message_t(size)};
    const std::span room(frame.message.data<std::uint8_t>(), size);
    copy_into(room, node::header_bytes(header));
    copy_into(room.subspan(limits::frame_header_bytes), body);
    return frame;
}

}  // namespace starling::io
