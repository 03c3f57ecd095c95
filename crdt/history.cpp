#include "crdt/history.hpp"

#include "base/limits.hpp"
#include "crdt/id_holds.hpp"

#include <algorithm>

namespace starling::crdt {
namespace {

constexpr std::size_t rank_bytes = 8;
constexpr std::size_t counter_bytes = 8;
constexpr std::size_t tail_bytes = rank_bytes + dot_key_bytes;

struct BatchBegin {
    std::uint64_t counter = 0;

    void encode(Writer& out) const {
        out.list(1);
        out.uint(counter);
    }

    static bool decode(Reader& in, BatchBegin& out) {
        out.counter = in.uint(counter_max);
        return in.ok();
    }
};

constexpr std::uint8_t volume_mark = 1;

Bytes head_of(std::uint64_t volume) {
    if (volume == 0) return {};
    Bytes head(1 + 8);
    head[0] = volume_mark;
    store_u64(std::span(head).subspan(1), volume);
    return head;
}

// No key has a zero in it, so that none lies between the records of another.
Bytes head_of(std::uint64_t volume, std::string_view key) {
    Bytes head = head_of(volume);
    append(head, view_of(key));
    head.push_back(0);
    return head;
}

Bytes record_key(std::uint64_t volume, std::string_view key, const Place& place) {
    Bytes bytes = head_of(volume, key);
    append(bytes, key_of(~place.rank.packed));
    append(bytes, key_of(place.dot));
    return bytes;
}

}  // namespace

void add_to_history(const Batch& batch, std::uint64_t volume, Effects& out) {
    batch.each_operation([&](const Section&, const Operation& operation, const Dot& dot) {
        if (!has_history(operation) || IdHolds::is_hold(operation)) return;
        out.persist(Table::history, record_key(volume, operation.key, {dot, batch.rank()}),
                    BatchBegin{batch.first});
    });
}

Bytes history_begin(std::uint64_t volume) {
    return volume == 0 ? Bytes{' '} : head_of(volume);
}

Bytes history_end(std::uint64_t volume) {
    Bytes last = head_of(volume);
    last.resize(last.size() + limits::key_bytes, 0xff);
    return last;
}

Bytes history_begin(std::uint64_t volume, std::string_view key, ByteView after) {
    Bytes bytes = head_of(volume, key);
    append(bytes, after.first(std::min(after.size(), tail_bytes - counter_bytes)));
    return bytes;
}

Bytes history_end(std::uint64_t volume, std::string_view key) {
    Bytes bytes = head_of(volume, key);
    bytes.resize(bytes.size() + tail_bytes, 0xff);
    return bytes;
}

Bytes tail_of(const Place& place) {
    Bytes tail = key_of(~place.rank.packed);
    append(tail, key_of(Dot{place.dot.origin, counter_max - place.dot.counter}));
    return tail;
}

HybridTime rank_in_tail(ByteView tail) {
    return {tail.size() < rank_bytes ? UINT64_MAX : ~load_u64(tail)};
}

std::vector<Place> places_in_batch(ByteView record, std::string_view key) {
    std::vector<Place> places;
    // A batch holds its keys as plain text, so most batches need no decoding.
    if (text_of(record).find(key) == std::string_view::npos) return places;
    const auto batch = stored_batch(record);
    if (!batch) return places;
    batch->each_operation([&](const Section&, const Operation& operation, const Dot& dot) {
        if (!has_history(operation) || operation.key != key) return;
        places.push_back({dot, batch->rank(), batch->first});
    });
    return places;
}

std::optional<Place> place_of(ByteView record_key, ByteView value) {
    Decoder decoder;
    const auto begin = decoded<BatchBegin>(decoder, value);
    if (!begin || record_key.size() < tail_bytes) return std::nullopt;
    const ByteView tail = record_key.last(tail_bytes);
    Place place;
    place.rank.packed = ~load_u64(tail.first(rank_bytes));
    place.dot = *dot_of(tail.last(dot_key_bytes));
    place.batch = begin->counter;
    return place;
}

std::optional<Batch> stored_batch(ByteView record) {
    Decoder outer;
    const auto sealed = decoded<SealedBatch>(outer, record);
    if (!sealed) return std::nullopt;
    Decoder inner;
    return decoded<Batch>(inner, sealed->body);
}

}  // namespace starling::crdt
