#include "node/services/groups/retention/event_summaries.hpp"

#include "base/fetch_tags.hpp"
#include "crdt/twin_events.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/undecodable.hpp"
#include "node/services/events/event_values.hpp"
#include "node/services/groups/mail/mail.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::uint64_t summary_tag = first_tag(Fetcher::event_summaries);
constexpr std::size_t summary_events = 4096;
constexpr std::size_t summary_series_max = 512;

}  // namespace

bool EventSeries::is_whole(const crdt::EventLog& log) const {
    const auto is_kept = [&](std::string_view types) {
        const auto deleted = log.deleted().ends().find(types);
        return deleted == log.deleted().ends().end() || deleted->second <= first_number;
    };
    const bool is_own = type.starts_with(crdt::own_event_types);
    return is_kept("") && is_kept(is_own ? crdt::own_event_types : std::string_view(type));
}

void EventSummaries::follow(const crdt::EventLog& log, Effects& out) {
    if (reading_until_ != 0) return;
    summaries_.erase(summaries_.begin(), summaries_.lower_bound(log.first()));
    open_.end = std::max(open_.end, log.first());
    if (open_events_ + log.end() < open_.end + summary_events) return;
    reading_until_ = log.end();
    out.fetch(summary_tag, Table::events, crdt::key_of(open_.end), crdt::key_of(log.end() - 1));
}

bool EventSummaries::on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                                Effects& out) {
    if (tag != summary_tag) return false;
    if (records.empty()) open_.end = reading_until_;
    reading_until_ = 0;
    Decoder decoder;
    for (const FetchedRecord& record : records) {
        const std::uint64_t number = load_u64(ByteView(record.key).first(crdt::number_bytes));
        if (open_events_ == 0) open_.first = number;
        open_.end = number + 1;
        const auto event = fetched_event(decoder, record, out);
        if (event && !is_mail(event->type)) add(number, *event);
        if (++open_events_ == summary_events) close();
    }
    return true;
}

const EventSummary* EventSummaries::from(std::uint64_t number) const {
    const auto found = summaries_.lower_bound(number);
    return found == summaries_.end() ? nullptr : &found->second;
}

void EventSummaries::add(std::uint64_t number, const crdt::StoredEvent& event) {
    const Floor place = floor_at(event.dot);
    const auto [entry, is_new] = open_series_.try_emplace({place.node, place.boot, event.type});
    EventSeries& series = entry->second;
    if (is_new) series = {event.type, place, place, number};
    series.first = std::min(series.first, place);
    series.last = std::max(series.last, place);
    series.oldest_ms = std::min(series.oldest_ms, event.time.ms());
    series.newest_ms = std::max(series.newest_ms, event.time.ms());
    GroupRecord unordered;
    unordered.ordered = false;
    const std::uint64_t subject = subject_of(detail::unpacked(event.contents));
    ++series.ordered[slot_for(subject)];
    ++series.unordered[slot_for(
        unordered.subject_for(subject, crdt::spread_in(event.contents), place))];
    open_.has_twins = open_.has_twins || crdt::twin_in(event).has_value();
}

void EventSummaries::close() {
    if (open_series_.size() <= summary_series_max) {
        EventSummary& summary = summaries_[open_.first] = open_;
        summary.series.reserve(open_series_.size());
        for (auto& [key, series] : open_series_) summary.series.push_back(std::move(series));
    }
    open_series_.clear();
    open_events_ = 0;
    open_.has_twins = false;
}

}  // namespace starling::node
