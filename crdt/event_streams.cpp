#include "crdt/event_streams.hpp"

#include "base/assert.hpp"
#include "base/stored.hpp"

namespace starling::crdt {
namespace {

struct LastOutput {
    std::uint64_t counter = 0;

    void encode(Writer& out) const {
        out.list(1);
        out.uint(counter);
    }

    static bool decode(Reader& in, LastOutput& out) {
        out.counter = in.uint(counter_max);
        return in.ok();
    }
};

}  // namespace

EventStreams::EventStreams(const RecordSource& records) {
    Decoder decoder;
    records.scan(Table::event_streams, [&](ByteView key, ByteView value) {
        const auto stream = dot_of(key);
        const auto last = loaded_record<LastOutput>(decoder, Table::event_streams, key, value);
        if (!stream) throw UndecodableRecord(Table::event_streams, key);
        last_.emplace(stream->origin, last.counter);
    });
}

std::uint64_t EventStreams::last_of(const Origin& stream) const {
    const auto found = last_.find(stream);
    return found == last_.end() ? 0 : found->second;
}

void EventStreams::move(const Dot& last, Effects& out) {
    last_[last.origin] = last.counter;
    out.persist(Table::event_streams, key_of(Dot{last.origin, 0}), LastOutput{last.counter});
}

void EventStreams::forget(const Origin& stream, Effects& out) {
    if (last_.erase(stream) > 0) out.erase(Table::event_streams, key_of(Dot{stream, 0}));
}

}  // namespace starling::crdt
