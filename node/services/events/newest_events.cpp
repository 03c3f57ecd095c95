#include "node/services/events/newest_events.hpp"

#include "base/blob_ref.hpp"
#include "base/fetch_tags.hpp"
#include "base/limits.hpp"
#include "node/kit/undecodable.hpp"
#include "node/services/events/event_values.hpp"

#include <algorithm>
#include <string>
#include <utility>

namespace starling::node {
namespace {

// The rest of a tag is the reading's number.
constexpr std::uint64_t newest_events_tag = first_tag(Fetcher::newest_events);

// Fetches the records of the index by time that a segment has for a type or a pattern.
void fetch_type_index(std::uint64_t tag, std::uint64_t segment, std::string_view pattern,
                      const Turn& turn) {
    const bool is_prefix = pattern.ends_with('*');
    if (is_prefix) pattern.remove_suffix(1);
    const Bytes first = crdt::event_times_begin(segment, pattern, {});
    // No type contains this byte, and each that begins with the prefix sorts before it.
    const std::string last = std::string(pattern) + (is_prefix ? "\xfe" : "");
    turn.out.fetch(tag, Table::event_times, first, crdt::event_times_end(segment, last));
}

}  // namespace

void NewestEvents::begin(CallId call, const EventQuery& query, std::uint64_t floor,
                         std::uint64_t end, const Turn& turn) {
    readings_.emplace(++last_number_, Reading{call, query, floor, end, end, query.max});
    ready_.push_back(last_number_);
    serve(turn);
}

void NewestEvents::on_call_ended(CallId call) {
    std::erase_if(readings_, [&](const auto& each) { return each.second.call == call; });
}

void NewestEvents::serve(const Turn& turn) {
    for (; !ready_.empty() && fetches_ < fetches_max; ready_.pop_front()) {
        const auto found = readings_.find(ready_.front());
        if (found == readings_.end()) continue;
        if (advance(found->first, found->second, turn)) {
            ++fetches_;
        } else {
            readings_.erase(found);
        }
    }
}

bool NewestEvents::advance(std::uint64_t number, Reading& reading, const Turn& turn) const {
    const crdt::EventLog& log = store_.events();
    const std::uint64_t tag = newest_events_tag | number;
    const std::uint64_t floor = std::max(reading.floor, log.first());
    if (!reading.window) {
        EventPage& page = reading.page;
        if (page.more || page.events.size() == reading.query.max || reading.end <= floor) {
            page.last = std::to_string(reading.end);
            page.more = reading.end > floor;
            // Events that were read from the journal are durable, and so is the cursor before them.
            const Gate gate = page.events.empty() ? Gate::durable : Gate::open;
            turn.out.answer(reading.call, Ok{std::move(page)}, gate);
            return false;
        }
        if (reading.segment >= reading.end) {
            reading.segment = log.volume_of(reading.end - 1).first;
            fetch_type_index(tag, log.volume_number(reading.end - 1), reading.query.type, turn);
            return true;
        }
        const std::uint64_t left = reading.end - std::max(floor, reading.segment);
        const std::uint64_t first = reading.end - std::min(reading.length, left);
        if (reading.length <= left) reading.length *= 2;
        reading.window = Window{first, first};
    }
    turn.out.fetch(tag, Table::events, crdt::key_of(reading.window->next),
                   crdt::key_of(reading.end - 1));
    return true;
}

bool NewestEvents::on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                              const Turn& turn) {
    if (fetcher_of(tag) != Fetcher::newest_events) return false;
    --fetches_;
    if (const auto found = readings_.find(tag - newest_events_tag); found != readings_.end()) {
        Reading& reading = found->second;
        if (reading.window) {
            take(reading, records, turn);
            if (records.empty() || reading.window->next == reading.end) close_window(reading);
        } else if (records.empty()) {
            reading.end = reading.segment;
        }
        ready_.push_back(found->first);
    }
    serve(turn);
    return true;
}

void NewestEvents::take(Reading& reading, std::span<const FetchedRecord> records,
                        const Turn& turn) const {
    Decoder decoder;
    Window& window = *reading.window;
    const auto count = [&] { return reading.page.events.size() + window.matches.size(); };
    for (const FetchedRecord& record : records) {
        const std::uint64_t number = load_u64(ByteView(record.key).first(crdt::number_bytes));
        window.next = number + 1;
        const auto stored = fetched_event(decoder, record, turn.out);
        if (!stored) continue;
        auto event = event_for(reading.query, *stored, number, rules_, turn.now.mesh_time());
        if (!event) continue;
        window.matches.push_back({number, whole_size(record.value), std::move(*event)});
        reading.bytes += window.matches.back().bytes;
        while (count() > reading.query.max || (count() > 1 && reading.bytes > limits::page_bytes)) {
            reading.bytes -= window.matches.front().bytes;
            window.first = window.matches.front().number + 1;
            window.matches.pop_front();
            reading.page.more = true;
        }
    }
}

void NewestEvents::close_window(Reading& reading) {
    for (auto& matches = reading.window->matches; !matches.empty(); matches.pop_back()) {
        reading.page.events.push_back(std::move(matches.back().event));
    }
    reading.end = reading.window->first;
    reading.window.reset();
}

}  // namespace starling::node
