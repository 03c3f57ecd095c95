#include "runtime/transport/bundle.hpp"

#include "base/assert.hpp"
#include "base/limits.hpp"
#include "node/links/envelope.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace starling::io {
namespace {

constexpr std::size_t size_field_bytes = 2;
constexpr std::size_t entry_overhead = size_field_bytes + limits::frame_header_bytes;

// Takes the first frame off the entries of a bundle. It is empty if the entry is malformed.
ByteView take_entry(ByteView& entries) {
    if (entries.size() < entry_overhead) return {};
    const std::size_t size = std::size_t{entries[0]} << 8U | entries[1];
    if (size < limits::frame_header_bytes || size > entries.size() - size_field_bytes) return {};
    const ByteView frame = entries.subspan(size_field_bytes, size);
    entries = entries.subspan(size_field_bytes + size);
    return frame;
}

// Zero unless the message is a well-formed bundle.
std::size_t entries_in(ByteView message) {
    const auto header = node::read_header(message);
    if (!header || header->kind != wrapper_kind) return 0;
    std::size_t count = 0;
    for (ByteView rest = node::body_of(message); !rest.empty(); ++count) {
        if (count == Bundle::frames_max || take_entry(rest).empty()) return 0;
    }
    return count;
}

}  // namespace

bool Bundle::may_hold(Kind kind, std::size_t body_bytes) {
    return lane_of(kind) != Lane::membership && entry_overhead + body_bytes <= bytes_max / 4;
}

bool Bundle::has_room_for(std::size_t body_bytes) const {
    return frames_ < frames_max && bytes_.size() + entry_overhead + body_bytes <= bytes_max;
}

void Bundle::add(ByteView header, ByteView body) {
    STARLING_ASSERT(header.size() == limits::frame_header_bytes && has_room_for(body.size()));
    const std::size_t size = header.size() + body.size();
    bytes_.push_back(static_cast<std::uint8_t>(size >> 8U));
    bytes_.push_back(static_cast<std::uint8_t>(size));
    bytes_.insert(bytes_.end(), header.begin(), header.end());
    bytes_.insert(bytes_.end(), body.begin(), body.end());
    ++frames_;
}

QueuedFrame Bundle::take() {
    ByteView entries(bytes_);
    const ByteView first = take_entry(entries);
    auto header = node::read_header(first);
    STARLING_ASSERT(header.has_value());
    const bool is_single = frames_ == 1;
    const Lane lane = lane_of(header->kind);
    if (!is_single) header->kind = wrapper_kind;
    QueuedFrame message = framed(*header, is_single ? node::body_of(first) : ByteView(bytes_));
    message.lane = lane;
    message.frames = std::exchange(frames_, 0);
    bytes_.clear();
    return message;
}

std::vector<QueuedFrame> Bundle::take_by_lane(std::size_t message_bytes) {
    std::vector<QueuedFrame> messages;
    std::array<Bundle, lane_count> lanes;
    for (ByteView entries(bytes_); !entries.empty();) {
        const ByteView frame = take_entry(entries);
        const auto header = node::read_header(frame);
        STARLING_ASSERT(header.has_value());
        Bundle& lane = lanes.at(static_cast<std::size_t>(lane_of(header->kind)));
        if (!lane.empty() && lane.size() + size_field_bytes + frame.size() > message_bytes) {
            messages.push_back(lane.take());
        }
        lane.add(frame.first(limits::frame_header_bytes), node::body_of(frame));
    }
    bytes_.clear();
    frames_ = 0;
    for (Bundle& lane : lanes) {
        if (!lane.empty()) messages.push_back(lane.take());
    }
    return messages;
}

void for_each_frame(ByteView message, const std::function<void(ByteView)>& visit) {
    if (entries_in(message) == 0) return visit(message);
    for (ByteView rest = node::body_of(message); !rest.empty();) visit(take_entry(rest));
}

std::size_t frames_in(ByteView message) {
    return std::max<std::size_t>(1, entries_in(message));
}

}  // namespace starling::io
