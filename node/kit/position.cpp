#include "node/kit/position.hpp"

#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"

#include <algorithm>
#include <iterator>

namespace starling::node {
namespace {

// No value begins with this byte: msgpack never uses it.  The length of the position follows in two
// bytes, then the position, then the value.
constexpr std::uint8_t placed_mark = 0xc1;
constexpr std::size_t head_bytes = 3;

}  // namespace

Bytes with_position(const Bytes& value, ByteView position) {
    if (position.empty() || position.size() > limits::position_bytes) return value;
    Bytes bytes{placed_mark, static_cast<std::uint8_t>(position.size() >> 8U),
                static_cast<std::uint8_t>(position.size() & 0xffU)};
    bytes.reserve(head_bytes + position.size() + value.size());
    std::ranges::copy(position, std::back_inserter(bytes));
    std::ranges::copy(value, std::back_inserter(bytes));
    return bytes;
}

Placed placed_in(ByteView bytes) {
    if (bytes.size() < head_bytes || bytes[0] != placed_mark) return {bytes, {}};
    const std::size_t size = std::size_t{bytes[1]} << 8U | bytes[2];
    if (bytes.size() < head_bytes + size) return {bytes, {}};
    return {bytes.subspan(head_bytes + size), bytes.subspan(head_bytes, size)};
}

Bytes Position::here(const Turn& turn) {
    const std::vector<crdt::Dot> dots = store_.position(turn.neighbours, turn.now, turn.out);
    Bytes bytes;
    if (dots.empty()) return bytes;
    Writer out(bytes);
    out.list(3 * dots.size());
    for (const crdt::Dot& dot : dots) {
        crdt::write_origin(out, dot.origin);
        out.uint(dot.counter);
    }
    return bytes;
}

std::optional<std::vector<crdt::Dot>> Position::read(ByteView position) {
    std::vector<crdt::Dot> dots;
    Reader in = decoder_.parse(position);
    while (in.remaining() > 0 && dots.size() < limits::position_dots) {
        const crdt::Origin origin = crdt::read_origin(in);
        dots.push_back({origin, in.uint(crdt::counter_max)});
    }
    if (!in.ok()) return std::nullopt;
    return dots;
}

bool Position::is_reached(ByteView position) {
    if (position.empty()) return true;
    const auto dots = read(position);
    const auto is_seen = [&](const crdt::Dot& dot) { return store_.has_seen(dot); };
    return dots && std::ranges::all_of(*dots, is_seen);
}

std::vector<crdt::Dot> Position::lacked(ByteView position) {
    if (position.empty()) return {};
    auto dots = read(position).value_or(std::vector<crdt::Dot>());
    std::erase_if(dots, [&](const crdt::Dot& dot) { return store_.has_seen(dot); });
    return dots;
}

Sight Position::look(ByteView position, const NodeId& sender, BootTime since, const Turn& turn) {
    if (position.empty()) return Sight::clear;
    const auto dots = read(position);
    if (!dots) return Sight::behind;
    const BootTime now = turn.now.boot_time;
    bool is_clear = true;
    for (const crdt::Dot& dot : *dots) {
        if (STARLING_MUTANT(80, store_.has_seen(dot), true)) continue;
        is_clear = false;
        if (now >= since + asks_after) store_.want(dot, sender, turn.now, turn.out);
    }
    if (is_clear) return Sight::clear;
    if (now < since + patience) {
        STARLING_PROBE(told_early);
        return Sight::early;
    }
    STARLING_PROBE(told_behind);
    return Sight::behind;
}

}  // namespace starling::node
