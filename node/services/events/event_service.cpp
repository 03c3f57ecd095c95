#include "node/services/events/event_service.hpp"

#include "base/blob_ref.hpp"
#include "base/characters.hpp"
#include "base/fetch_tags.hpp"
#include "base/limits.hpp"
#include "node/kit/service_type.hpp"
#include "node/kit/undecodable.hpp"
#include "node/policy/event_patterns.hpp"
#include "node/services/events/event_values.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

namespace starling::node {
namespace {

// The rest of a tag is the reader's number.
constexpr std::uint64_t events_tag = first_tag(Fetcher::events);
constexpr std::uint64_t feed_number = 0;
constexpr std::uint64_t clocks_differ_ms = 60'000;  // at most about so much

void fetch_events(std::uint64_t number, std::uint64_t from, std::uint64_t end, const Turn& turn) {
    turn.out.fetch(events_tag | number, Table::events, crdt::key_of(from), crdt::key_of(end - 1));
}

std::uint64_t number_of(const FetchedRecord& record) {
    return load_u64(ByteView(record.key).first(crdt::number_bytes));
}

// I4
bool has_deleted(const crdt::EventLog& log, const std::string& pattern, std::uint64_t after) {
    return std::ranges::any_of(log.deleted().ends(), [&](const auto& each) {
        const auto& [type, end] = each;
        const bool is_own = type == crdt::own_event_types && pattern.starts_with(type);
        return end > after && (type.empty() || is_own || fits(pattern, type));
    });
}

std::optional<Error> fault_in_event_cursor(const std::string& after, const crdt::EventLog& log) {
    if (after.find_first_not_of("0123456789") != std::string::npos) {
        return Error{ErrorCode::invalid, "invalid", "'" + printable(after) + "' is not an offset",
                     "pass the `place` of an event, or the `last` of a page", Changed::no};
    }
    std::uint64_t cursor = 0;
    std::from_chars(after.data(), after.data() + after.size(), cursor);
    const auto valid = log.restored_before(cursor);
    if (!valid) return std::nullopt;
    return Error{
        ErrorCode::not_found, "cursor_invalid",
        "the offset " + after + " is from after the backup that this node was restored from",
        "events may have been lost; resume after offset " + std::to_string(*valid) +
            ", and expect to receive some events again",
        Changed::no};
}

std::uint64_t first_number_since(std::uint64_t since_ms, const crdt::EventLog& log) {
    return log.number_at(since_ms - std::min(since_ms, clocks_differ_ms));
}

// Nothing if the text is not an offset in this log, such as one from another journal.
std::optional<std::uint64_t> own_event_offset(const std::string& text, const crdt::EventLog& log) {
    std::uint64_t offset = 0;
    const char* last = text.data() + text.size();
    const auto [end, error] = std::from_chars(text.data(), last, offset);
    if (error != std::errc() || end != last || offset > log.end()) return std::nullopt;
    return offset;
}

}  // namespace

std::uint64_t EventService::beginning_of(const EventQuery& query) const {
    const crdt::EventLog& log = store_.events();
    if (!query.after.empty()) return own_event_offset(query.after, log).value_or(log.first());
    return query.since_ms ? first_number_since(*query.since_ms, log) : log.end();
}

void EventService::on(CallId call, const EventsAsk& ask, const Turn& turn) {
    if (const auto fault = fault_in_pattern(ask.query.type)) {
        return turn.out.answer(call, Failed{*fault});
    }
    if (ask.query.newest && (ask.query.by_time || ask.query.wait != Duration{})) {
        return turn.out.answer(
            call, Failed{Error{ErrorCode::invalid, "invalid",
                               "a listing of the newest events cannot wait or be ordered by time",
                               "omit either newest, or wait and by_time", Changed::no}});
    }
    if (ask.query.by_time) return times_.begin(call, ask.query, turn);
    if (const auto fault = fault_in_event_cursor(ask.query.after, store_.events())) {
        return turn.out.answer(call, Failed{*fault});
    }
    Reader reader{.call = call, .query = ask.query};
    reader.query.max = std::clamp<std::uint32_t>(ask.query.max, 1, limits::page_items);
    if (ask.query.newest) {
        const crdt::EventLog& log = store_.events();
        return newest_.begin(call, reader.query,
                             first_number_since(ask.query.since_ms.value_or(0), log),
                             own_event_offset(ask.query.after, log).value_or(log.end()), turn);
    }
    reader.until = turn.now.boot_time + std::clamp(ask.query.wait, Duration{}, longest_wait);
    reader.next = beginning_of(ask.query);
    if (!ask.query.after.empty() || !ask.query.since_ms) reader.began = reader.next;
    reader.next = std::max(reader.next, store_.events().first());
    const std::uint64_t number = ++last_number_;
    const auto place = readers_.emplace(number, std::move(reader)).first;
    if (!look(number, place->second, turn)) readers_.erase(place);
}

void EventService::on_call_ended(CallId call) {
    times_.on_call_ended(call);
    newest_.on_call_ended(call);
    for (auto& [number, reader] : readers_) {
        if (reader.call != call) continue;
        reader.until = {};  // its answer reaches nobody
        has_news_ = true;
    }
}

bool EventService::look(std::uint64_t number, Reader& reader, const Turn& turn) {
    if (reader.end) return true;
    const crdt::EventLog& log = store_.events();
    const bool is_at_end = reader.next == log.end();
    const bool has_looked = is_at_end || reader.has_read;
    const bool is_late = has_looked && turn.now.boot_time >= reader.until;
    if (is_late || !reader.page.events.empty()) {
        if (reader.waits) --waiting_;
        reader.page.gap = reader.began && has_deleted(log, reader.query.type, *reader.began);
        reader.page.last = std::to_string(reader.next);
        reader.page.more = !is_at_end;
        // Events that were read from the journal are durable, and so is the cursor behind them.
        const Gate gate = reader.page.events.empty() ? Gate::durable : Gate::open;
        turn.out.answer(reader.call, Ok{std::move(reader.page)}, gate);
        return false;
    }
    if (!reader.waits) {
        if (is_at_end && !feeds_ && waiting_ == 0) fed_ = reader.next;
        reader.waits = is_at_end && reader.next >= fed_;
        if (reader.waits) ++waiting_;
    }
    if (reader.waits) first_until_ = earlier(first_until_, reader.until);
    if (reader.waits || reading_ == reading_max) return true;
    ++reading_;
    reader.end = log.end();
    reader.next = std::max(reader.next, log.first());
    fetch_events(number, reader.next, *reader.end, turn);
    return true;
}

void EventService::on_tick(const Turn& turn) {
    if (std::exchange(has_news_, false) || (first_until_ && turn.now.boot_time >= *first_until_)) {
        first_until_.reset();
        for (auto each = readers_.begin(); each != readers_.end();) {
            each = look(each->first, each->second, turn) ? std::next(each) : readers_.erase(each);
        }
    }
    const std::uint64_t end = store_.events().end();
    if (feeds_ || waiting_ == 0 || fed_ >= end) return;
    feeds_ = end;
    fetch_events(feed_number, fed_, end, turn);
}

bool EventService::on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                              const Turn& turn) {
    if (times_.on_fetched(tag, records, turn) || newest_.on_fetched(tag, records, turn))
        return true;
    if (fetcher_of(tag) != Fetcher::events) return false;
    const std::uint64_t number = tag - events_tag;
    has_news_ = true;
    if (number == feed_number) {
        feed(records, turn);
    } else if (const auto found = readers_.find(number); found != readers_.end()) {
        --reading_;
        take(found->second, records, *std::exchange(found->second.end, std::nullopt), turn);
    }
    return true;
}

void EventService::feed(std::span<const FetchedRecord> records, const Turn& turn) {
    const std::uint64_t end = *std::exchange(feeds_, std::nullopt);
    for (auto& [number, reader] : readers_) {
        if (reader.waits) take(reader, records, end, turn);
    }
    fed_ = records.empty() ? end : number_of(records.back()) + 1;
}

// Adds what fits to the page.  `end`: where the records would end, if all were there.
void EventService::take(Reader& reader, std::span<const FetchedRecord> records, std::uint64_t end,
                        const Turn& turn) const {
    Decoder decoder;
    reader.has_read = true;
    if (records.empty()) reader.next = std::max(reader.next, end);  // they are kept no longer
    for (const FetchedRecord& record : records) {
        const std::uint64_t number = number_of(record);
        if (number < reader.next) continue;
        const std::size_t count = reader.page.events.size();
        if (count == reader.query.max || reader.bytes > limits::page_bytes) return;
        // A large event begins a page, so that the events before it do not wait for its data.
        if (count > 0 && reader.bytes + referenced_bytes(record.value) > limits::page_bytes) return;
        reader.next = number + 1;
        const auto event = fetched_event(decoder, record, turn.out);
        if (!event) continue;
        auto shown = event_for(reader.query, *event, number, rules_, turn.now.mesh_time());
        if (!shown) continue;
        reader.page.events.push_back(std::move(*shown));
        reader.bytes += whole_size(record.value);
    }
}

std::optional<BootTime> EventService::next_deadline() const {
    return feeds_ ? std::nullopt : first_until_;  // what the disk gives decides who is answered
}

void EventService::measure(Metrics& metrics) const {
    metrics.gauges.push_back({"events_kept_bytes", store_.events().bytes()});
}

STARLING_REGISTER_SERVICE(EventService)

}  // namespace starling::node
