#include "crdt/twin_events.hpp"

#include "base/bytes.hpp"
#include "base/limits.hpp"

#include <array>
#include <span>
#include <string_view>

namespace starling::crdt {
namespace {

constexpr std::string_view twin_types = "starling/twin/";
constexpr std::size_t twin_dot_bytes = NodeId::size + 16;  // with the boot and the counter
constexpr std::size_t twin_prefix_size = twin_types.size() + 2 * twin_dot_bytes + 1;

}  // namespace

std::optional<StoredEvent> hidden_twin(StoredEvent event, const Section& write,
                                       const GivenIds& ids) {
    const Dot first =
        ids.find(IdentifiedWrite::of(write.idempotency_key, write.operations))->version;
    std::string& type = event.type;
    const bool fits = twin_prefix_size + type.size() <= limits::key_bytes;
    if (!fits || type.starts_with("starling/") || first == event.dot) return std::nullopt;
    std::array<std::uint8_t, 16> numbers{};
    store_u64(std::span(numbers).first(8), first.origin.boot.value);
    store_u64(std::span(numbers).last(8), first.counter);
    type = std::string(twin_types) + first.origin.node.hex() + to_hex(numbers) + '/' + type;
    return event;
}

std::optional<Twin> twin_in(const StoredEvent& stored) {
    const std::string_view type = stored.type;
    if (!type.starts_with(twin_types) || type.size() <= twin_prefix_size) return std::nullopt;
    const auto bytes = from_hex(type.substr(twin_types.size(), 2 * twin_dot_bytes));
    if (!bytes) return std::nullopt;
    const ByteView dot(*bytes);
    const Origin origin{*NodeId::from_bytes(dot.first(NodeId::size)),
                        Boot{load_u64(dot.subspan(NodeId::size, 8))}};
    Twin twin{stored, {origin, load_u64(dot.last(8))}};
    twin.event.type = type.substr(twin_prefix_size);
    return twin;
}

}  // namespace starling::crdt
