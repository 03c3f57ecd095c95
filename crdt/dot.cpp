#include "crdt/dot.hpp"

#include "base/limits.hpp"

#include <array>
#include <span>

namespace starling::crdt {
namespace {

void append_u64(Bytes& out, std::uint64_t number) {
    std::array<std::uint8_t, 8> bytes{};
    store_u64(bytes, number);
    append(out, ByteView(bytes));
}

}  // namespace

std::string token_of(const Dot& dot) {
    return dot.origin.node.hex() + '.' + std::to_string(dot.origin.boot.value) + '.' +
           std::to_string(dot.counter);
}

Bytes key_of(const Origin& origin) {
    Bytes key;
    key.reserve(NodeId::size + 16);  // with the counter of a dot
    append(key, origin.node.view());
    append_u64(key, origin.boot.value);
    return key;
}

Bytes key_of(const Dot& dot) {
    Bytes key = key_of(dot.origin);
    append_u64(key, dot.counter);
    return key;
}

Bytes key_of(std::uint64_t number) {
    Bytes key;
    append_u64(key, number);
    return key;
}

Bytes key_of(std::uint64_t number, const Origin& origin) {
    Bytes key = key_of(number);
    append(key, key_of(origin));
    return key;
}

Bytes end_of(std::uint64_t number) {
    Bytes key = key_of(number);
    key.resize(key.size() + 2 * limits::key_bytes, 0xff);
    return key;
}

std::optional<Dot> dot_of(ByteView key) {
    if (key.size() != NodeId::size + 16) return std::nullopt;
    Dot dot;
    dot.origin.node = *NodeId::from_bytes(key.first(NodeId::size));
    dot.origin.boot.value = load_u64(key.subspan(NodeId::size, 8));
    dot.counter = load_u64(key.last(8));
    return dot;
}

void write_origin(Writer& out, const Origin& origin) {
    out.id(origin.node);
    out.ordinal(origin.boot);
}

Origin read_origin(Reader& in) {
    const auto node = in.id<NodeId>();
    return {node, in.ordinal<Boot>()};
}

}  // namespace starling::crdt
