#include "crdt/twin_events.hpp"

#include "base/bytes.hpp"
#include "base/hash.hpp"
#include "base/limits.hpp"
#include "base/value_codec.hpp"
#include "crdt/stamped_id.hpp"

#include <algorithm>
#include <array>
#include <span>
#include <string_view>

namespace starling::crdt {
namespace {

constexpr std::string_view twin_types = "starling/twin/";
constexpr std::size_t twin_dot_bytes = NodeId::size + 16;  // with the boot and the counter
constexpr std::size_t twin_prefix_size = twin_types.size() + 2 * twin_dot_bytes + 1;
constexpr std::size_t spread_bytes = 5;  // the marker of a uint32, and its bytes

}  // namespace

// Its highest bit is set, which fixes its encoded size.
std::uint32_t spread_of(std::string_view write_id, std::uint64_t position) {
    const std::uint64_t hash =
        Hasher("starling/v1/event-spread").add(without_stamp(write_id)).add(position).finish64();
    return static_cast<std::uint32_t>(hash) | 1U << 31U;
}

std::uint32_t spread_in(ByteView contents) {
    if (!has_trailer(contents) || contents.size() <= spread_bytes) return 0;
    std::uint32_t spread = 0;
    for (const std::uint8_t byte : contents.last(sizeof(spread))) spread = spread << 8U | byte;
    return spread;
}

void add_spread(Bytes& contents, std::uint32_t spread) {
    if (contents.size() + spread_bytes > limits::encoded_value_bytes) return;
    ++contents.front();  // it counts the elements
    Writer(contents).uint(spread);
}

void add_spreads(std::span<Operation> write, std::string_view id) {
    for (std::size_t at = 0; at < write.size() && !id.empty(); ++at) {
        if (write[at].type == Type::event) add_spread(write[at].value, spread_of(id, at));
    }
}

std::optional<StoredEvent> hidden_twin(StoredEvent event, std::span<const Operation> later,
                                       const Dot& version) {
    std::string& type = event.type;
    const bool is_plain = later.empty() && !type.starts_with("starling/") &&
                          twin_prefix_size + type.size() <= limits::key_bytes;
    if (!is_plain && spread_in(event.contents) == 0) return std::nullopt;
    // A deletion takes as many operations as its node had types of the key.
    const bool deletes = std::ranges::find(later, Verb::clear, &Operation::verb) != later.end();
    if (deletes || version.counter <= later.size()) return std::nullopt;
    const Dot first{version.origin, version.counter - later.size()};
    if (first == event.dot) return std::nullopt;
    std::array<std::uint8_t, 16> numbers{};
    store_u64(std::span(numbers).first(8), first.origin.boot.value);
    store_u64(std::span(numbers).last(8), first.counter);
    type = std::string(twin_types) + first.origin.node.hex() + to_hex(numbers) + '/' + type;
    return event;
}

std::string_view published_type(std::string_view stored) {
    const bool is_twin = stored.starts_with(twin_types) && stored.size() > twin_prefix_size;
    return is_twin ? stored.substr(twin_prefix_size) : stored;
}

std::optional<Twin> twin_in(const StoredEvent& stored) {
    const std::string_view type = stored.type;
    if (published_type(type).size() == type.size()) return std::nullopt;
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
