#include "node/kit/position.hpp"

#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"

#include <algorithm>
#include <iterator>

namespace starling::node {
namespace {

// No value begins with this byte: msgpack never uses it.  The length of the position follows in two
// bytes, then the position, then the value. With `output_flag` in the length, the mark of the
// output precedes the value.
constexpr std::size_t output_flag = 0x8000;
constexpr std::uint8_t placed_mark = 0xc1;
constexpr std::size_t head_bytes = 3;

// A position is a list with three elements for each dot. The dot of a volatile write comes first,
// after the time until which it counts.
constexpr std::size_t elements_per_dot = 3;

void write_position_dot(Writer& out, const crdt::Dot& dot) {
    crdt::write_origin(out, dot.origin);
    out.uint(dot.counter);
}

crdt::Dot read_position_dot(Reader& in) {
    const crdt::Origin origin = crdt::read_origin(in);
    return {origin, in.uint(crdt::counter_max)};
}

}  // namespace

Bytes with_position(const Bytes& value, ByteView position, ByteView output) {
    if (position.size() + output.size() > limits::position_bytes) position = {};
    if (position.empty() && output.empty()) return value;
    const std::size_t length = position.size() | (output.empty() ? 0 : output_flag);
    Bytes bytes{placed_mark, static_cast<std::uint8_t>(length >> 8U),
                static_cast<std::uint8_t>(length & 0xffU)};
    bytes.reserve(head_bytes + position.size() + output.size() + value.size());
    for (const ByteView part : {position, output, ByteView(value)}) {
        std::ranges::copy(part, std::back_inserter(bytes));
    }
    return bytes;
}

Placed placed_in(ByteView bytes) {
    if (bytes.size() < head_bytes || bytes[0] != placed_mark) return {bytes, {}};
    const std::size_t length = std::size_t{bytes[1]} << 8U | bytes[2];
    const std::size_t size = length & ~output_flag;
    const std::size_t output = length == size ? 0 : output_mark_bytes;
    if (bytes.size() < head_bytes + size + output) return {bytes, {}};
    return {bytes.subspan(head_bytes + size + output), bytes.subspan(head_bytes, size),
            bytes.subspan(head_bytes + size, output)};
}

Bytes Position::here(const Turn& turn) {
    const auto last = store_.volatile_order().last_write();
    if (!last) return stored_here(turn);
    const auto dots = store_.position(turn.neighbours, turn.now, turn.out);
    Bytes bytes;
    Writer out(bytes);
    out.list(1 + elements_per_dot * (1 + dots.size()));
    out.uint(last->expires_ms + static_cast<std::uint64_t>(count_ms(crdt::VolatileOrder::grace)));
    write_position_dot(out, {store_.origin(), last->number});
    for (const crdt::Dot& dot : dots) write_position_dot(out, dot);
    return bytes;
}

Bytes Position::stored_here(const Turn& turn) {
    return position_of(store_.position(turn.neighbours, turn.now, turn.out));
}

Bytes position_of(std::span<const crdt::Dot> dots) {
    Bytes bytes;
    if (dots.empty()) return bytes;
    Writer out(bytes);
    out.list(elements_per_dot * dots.size());
    for (const crdt::Dot& dot : dots) write_position_dot(out, dot);
    return bytes;
}

std::optional<Position::Parts> Position::read(ByteView position) {
    Parts parts;
    Reader in = decoder_.parse(position);
    if (in.remaining() % elements_per_dot == 1) {
        parts.volatile_until_ms = in.uint();
        parts.volatile_write = read_position_dot(in);
    }
    while (in.remaining() > 0 && parts.dots.size() < limits::position_dots)
        parts.dots.push_back(read_position_dot(in));
    if (!in.ok()) return std::nullopt;
    return parts;
}

bool Position::is_reached(ByteView position) {
    if (position.empty()) return true;
    const auto parts = read(position);
    const auto is_seen = [&](const crdt::Dot& dot) { return store_.has_seen(dot); };
    return parts && std::ranges::all_of(parts->dots, is_seen);
}

std::vector<crdt::Dot> Position::lacked(ByteView position) {
    if (position.empty()) return {};
    auto dots = read(position).value_or(Parts()).dots;
    std::erase_if(dots, [&](const crdt::Dot& dot) { return store_.has_seen(dot); });
    return dots;
}

bool Position::seek(ByteView position, std::span<const NodeId> holders, BootTime since,
                    const Turn& turn) {
    // A register keeps its position for ever, and every member has all of a retired origin.
    std::vector<crdt::Dot> dots = lacked(position);
    std::erase_if(dots, [&](const crdt::Dot& dot) {
        return crdt::reach_of(store_.heads(), dot.origin) >= dot.counter;
    });
    const auto round = static_cast<std::size_t>((turn.now.boot_time - since) / asks_after);
    if (dots.empty() || round == 0 || holders.empty()) return dots.empty();
    const NodeId& holder = holders[round % holders.size()];
    // A holder that lacks the batch would let a pull time out, so this compares the heads first.
    if (holder != store_.origin().node) store_.on_reconcile(holder, turn.now, turn.out);
    return false;
}

Sight Position::look(ByteView position, const NodeId& sender, BootTime since, const Turn& turn) {
    if (position.empty()) return Sight::clear;
    const auto parts = read(position);
    if (!parts) return Sight::behind;
    const BootTime now = turn.now.boot_time;
    bool is_clear = wall_ms(turn.now.mesh_time()) >= parts->volatile_until_ms ||
                    store_.volatile_order().has(parts->volatile_write);
    for (const crdt::Dot& dot : parts->dots) {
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
