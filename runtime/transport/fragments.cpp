#include "runtime/transport/fragments.hpp"

#include <algorithm>
#include <array>

namespace starling::io {
namespace {

constexpr std::uint8_t first_fragment = 1;
constexpr std::uint8_t last_fragment = 2;

}  // namespace

zmq::message_t fragment_of(const LinkQueue::Part& part) {
    const ByteView whole = view_in(part.frame->message);
    node::FrameHeader header = node::read_header(whole).value_or(node::FrameHeader{});
    header.kind = wrapper_kind;
    const int flags = (part.offset == 0 ? first_fragment : 0) | (part.is_last ? last_fragment : 0);
    const std::array<std::uint8_t, 4> place = {0, 0, static_cast<std::uint8_t>(part.frame->lane),
                                               static_cast<std::uint8_t>(flags)};
    zmq::message_t message(node::fragment_overhead + part.size);
    const std::span room(message.data<std::uint8_t>(), message.size());
    copy_into(room, node::header_bytes(header));
    copy_into(room.subspan(limits::frame_header_bytes), place);
    copy_into(room.subspan(node::fragment_overhead), whole.subspan(part.offset, part.size));
    return message;
}

bool is_fragment(ByteView message) {
    const auto header = node::read_header(message);
    if (!header || header->kind != wrapper_kind || message.size() < node::fragment_overhead)
        return false;
    const ByteView place = node::body_of(message);
    return place[0] == 0 && place[1] == 0 && place[2] < lane_count;
}

std::optional<Bytes> Reassembly::add(const NodeId& from, ByteView fragment) {
    const LinkId link = node::read_header(fragment).value_or(node::FrameHeader{}).link;
    const ByteView place = node::body_of(fragment);
    const std::pair key(from, Lane{place[2]});
    auto begun = begun_.find(key);
    if ((place[3] & first_fragment) != 0) {
        // The end of an old connection can arrive after the beginning of the next one.
        if (begun != begun_.end() && link < begun->second.link) return std::nullopt;
        begun = begun_.insert_or_assign(key, Begun{link, {}}).first;
    }
    if (begun == begun_.end() || begun->second.link != link) return std::nullopt;  // I2
    Bytes& bytes = begun->second.bytes;
    append(bytes, fragment.subspan(node::fragment_overhead));
    if (bytes.size() > limits::frame_bytes) {  // I1
        begun_.erase(begun);
        return std::nullopt;
    }
    if ((place[3] & last_fragment) == 0) return std::nullopt;
    return std::move(begun_.extract(begun).mapped().bytes);
}

void Reassembly::on_whole(const NodeId& from, ByteView message) {
    const auto header = node::read_header(message);
    if (!header || header->kind != Kind::hello) return;
    std::erase_if(begun_, [&](const auto& each) {
        return each.first.first == from && each.second.link != header->link;
    });
}

}  // namespace starling::io
