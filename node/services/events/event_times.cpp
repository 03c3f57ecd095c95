#include "node/services/events/event_times.hpp"

#include "base/blob_ref.hpp"
#include "base/fetch_tags.hpp"
#include "node/kit/undecodable.hpp"
#include "node/services/events/event_values.hpp"

#include <algorithm>

namespace starling::node {
namespace {

// The rest of a tag is a number, and a slot.
constexpr std::uint64_t times_tag = first_tag(Fetcher::event_times);
constexpr unsigned times_slot_bits = 8;
constexpr std::size_t event_slots = 1;  // from this slot on; the first one is for all volumes

std::uint64_t times_tag_of(std::uint64_t number, std::size_t slot) {
    return times_tag | number << times_slot_bits | slot;
}

}  // namespace

void EventTimes::begin(CallId call, const EventQuery& query, const Turn& turn) {
    waiting_.emplace_back(call, query);
    begin_next(turn);
}

void EventTimes::on_call_ended(CallId call) {
    std::erase_if(waiting_, [&](const auto& each) { return each.first == call; });
    std::erase_if(reading_, [&](const auto& each) { return each.second.call == call; });
}

void EventTimes::begin_next(const Turn& turn) {
    while (!waiting_.empty() && reading_.size() < reading_max) {
        const auto [call, query] = std::move(waiting_.front());
        waiting_.pop_front();
        auto after = from_hex(query.after);
        if (!after || query.type.ends_with('*')) {
            turn.out.answer(call, Failed{Error{ErrorCode::invalid, "invalid",
                                               "listing by time needs one event type, and `after` "
                                               "must be the `last` of such a page",
                                               "start again from the first page", Changed::no}});
            continue;
        }
        if (after->empty() && query.since_ms) {
            after = crdt::event_time_tail(HybridTime::of(*query.since_ms, 0));
        }
        const std::uint64_t number = ++last_number_;
        Reading reading{call, query, 0, {}, {}, {}};
        const auto [first, last] = store_.events().volumes();
        for (std::uint64_t volume = first; volume <= last; ++volume) {
            ++reading.awaited;
            turn.out.fetch(times_tag_of(number, 0), Table::event_times,
                           crdt::event_times_begin(volume, query.type, *after),
                           crdt::event_times_end(volume, query.type));
        }
        reading_.emplace(number, std::move(reading));
    }
}

void EventTimes::take_places(Reading& reading, std::span<const FetchedRecord> records) {
    const std::size_t most = std::clamp<std::size_t>(reading.query.max, 1, page_max);
    for (const FetchedRecord& record : records.first(std::min(most + 1, records.size()))) {
        const auto event = crdt::event_number(record.value);
        if (event) reading.places.emplace(copy_of(crdt::event_time_tail(record.key)), *event);
    }
}

void EventTimes::fetch_events(std::uint64_t number, Reading& reading, const Turn& turn) {
    const std::size_t most = std::clamp<std::size_t>(reading.query.max, 1, page_max);
    reading.page.more = reading.places.size() > most;
    reading.page.last = reading.query.after;
    for (const auto& [tail, event] : reading.places) {
        if (reading.awaited == most) break;
        const Bytes key = crdt::key_of(event);
        turn.out.fetch(times_tag_of(number, event_slots + reading.awaited++), Table::events, key,
                       key);
        reading.page.last = to_hex(tail);
    }
    reading.events.resize(reading.awaited);
}

bool EventTimes::on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                            const Turn& turn) {
    const std::uint64_t number = (tag - times_tag) >> times_slot_bits;
    if (fetcher_of(tag) != Fetcher::event_times) return false;
    const auto found = reading_.find(number);
    if (found == reading_.end()) return true;
    Reading& reading = found->second;
    const std::size_t slot = tag & ((1U << times_slot_bits) - 1);
    --reading.awaited;
    if (slot < event_slots) {
        take_places(reading, records);
        if (reading.awaited == 0) fetch_events(number, reading, turn);
    } else if (!records.empty()) {
        Decoder decoder;
        const auto event = fetched_event(decoder, records.front(), turn.out);
        const std::uint64_t place =
            load_u64(ByteView(records.front().key).first(crdt::number_bytes));
        if (event)
            reading.events[slot - event_slots] = event_of(*event, place, turn.now.mesh_time());
    }
    if (reading.awaited > 0) return true;
    std::size_t large_bytes = 0;
    auto next = reading.places.begin();
    for (auto& event : reading.events) {
        const auto place = next++;
        const std::string& subject = reading.query.subject;
        if (!event || (!subject.empty() && event->subject != subject)) continue;
        large_bytes += BlobRef::from_value(event->data).value_or(BlobRef()).bytes;
        if (large_bytes > limits::page_bytes && !reading.page.events.empty()) {
            reading.page.last = to_hex(std::prev(place)->first);
            reading.page.more = true;
            break;
        }
        reading.page.events.push_back(std::move(*event));
    }
    turn.out.answer(reading.call, Ok{std::move(reading.page)});
    reading_.erase(found);
    begin_next(turn);
    return true;
}

}  // namespace starling::node
