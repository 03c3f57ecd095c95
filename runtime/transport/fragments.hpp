// A message that crosses its link in fragments, so that other lanes need not wait for it.
//
//   fragment = header with the kind 0, two zero bytes, lane u8, flags u8, bytes of the message
//   flags: 1 on the first fragment, 2 on the last
//
// No bundle begins with two zero bytes. A connection loses nothing but its end, so a fragment needs
// no offset.
//
//   I1  A sender has at most one begun message in each lane, of at most limits::frame_bytes.
//   I2  Fragments of different links are never joined.
//
// Not thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/ids.hpp"
#include "node/links/lanes.hpp"
#include "runtime/transport/queued_frame.hpp"

#include <map>
#include <optional>
#include <utility>

namespace starling::io {

using LinkQueue = node::Lanes<QueuedFrame>;

[[nodiscard]] zmq::message_t fragment_of(const LinkQueue::Part& part);

[[nodiscard]] bool is_fragment(ByteView message);

class Reassembly {
public:
    // Returns the message once it is whole. REQUIRES: is_fragment().
    [[nodiscard]] std::optional<Bytes> add(const NodeId& from, ByteView fragment);

    // After the HELLO of another link, the messages that its sender has begun will never end.
    void on_whole(const NodeId& from, ByteView message);

    [[nodiscard]] bool empty() const { return begun_.empty(); }

private:
    struct Begun {
        LinkId link;
        Bytes bytes;
    };

    std::map<std::pair<NodeId, Lane>, Begun> begun_;
};

}  // namespace starling::io
