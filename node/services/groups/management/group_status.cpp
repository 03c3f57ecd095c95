#include "node/services/groups/management/group_status.hpp"

#include "base/blob_ref.hpp"
#include "base/fetch_tags.hpp"
#include "crdt/twin_events.hpp"
#include "node/blobs/blobs.hpp"
#include "node/kit/service_type.hpp"
#include "node/kit/undecodable.hpp"
#include "node/kit/write_hook.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/events/event_values.hpp"

#include <algorithm>
#include <charconv>
#include <iterator>
#include <utility>

namespace starling::node {
namespace {

constexpr std::uint64_t survey_tag = first_tag(Fetcher::group_status);
constexpr std::size_t letter_bytes = 512;  // about, beside its contents
constexpr std::size_t arrivals_max = 1024;
constexpr std::size_t series_per_turn = 2048;

}  // namespace

void SurveyService::on(CallId call, const GroupsAsk& /*ask*/, const Turn& turn) {
    asked_.push_back({call});
    begin(turn);
}

void SurveyService::on(CallId call, const DeadEventsAsk& ask, const Turn& turn) {
    std::uint64_t next = 0;  // also for a word that is no place
    std::from_chars(ask.after.data(), ask.after.data() + ask.after.size(), next);
    asked_.push_back({call, next, RejectedPage{}});
    begin(turn);
}

void SurveyService::on_call_ended(CallId call) {
    std::erase_if(asked_, [&](const Asked& asked) { return asked.call == call; });
}

// One entry covers a second. Old entries are thinned out, which only makes events seem younger.
void SurveyService::on_tick(const Turn& turn) {
    summaries_.follow(store_.events(), turn.out);
    const std::uint64_t end = store_.events().end();
    const BootTime time = std::chrono::ceil<std::chrono::seconds>(turn.now.boot_time);
    if (!arrivals_.empty()) {
        const auto last = std::prev(arrivals_.end());
        if (last->first >= end) return;
        if (last->second == time) arrivals_.erase(last);
    }
    arrivals_[end] = time;
    if (arrivals_.size() < arrivals_max) return;
    std::size_t place = 0;
    std::erase_if(arrivals_, [&](const auto& /*entry*/) { return place++ % 2 == 1; });
}

void SurveyService::begin(const Turn& turn) {
    while (!reading_ && !asked_.empty()) {
        Asked asked = std::move(asked_.front());
        asked_.pop_front();
        const crdt::EventLog& log = store_.events();
        GroupSurvey survey(store_, gossip_, &departed_, turn.out, GroupSurvey::Mailboxes::skipped);
        if (!survey.undecodable().empty()) {
            turn.out.answer(asked.call, Failed{record_undecodable(survey.undecodable())});
            continue;
        }
        if (!asked.dead && survey.imprint() == imprint_) asked.next = first_open_;
        const bool finds_nothing = asked.dead ? !survey.has_dead() : survey.empty();
        asked.next = finds_nothing ? log.end() : std::max(asked.next, log.first());
        reading_.emplace(Reading{std::move(asked), std::move(survey), log.end(), log.end()});
        go_on(turn);
    }
}

void SurveyService::go_on(const Turn& turn) {
    Asked& asked = reading_->asked;
    const EventSummary* summary = summaries_.from(asked.next);
    std::size_t series = 0;
    const auto is_next = [&] { return summary != nullptr && summary->first == asked.next; };
    while (is_next() && series < series_per_turn && pass(*summary, turn.now)) {
        series += summary->series.size();
        asked.next = summary->end;
        summary = summaries_.from(asked.next);
    }
    const bool more = asked.next < reading_->end;
    if (more && reading_->bytes < limits::page_bytes) {
        if (series >= series_per_turn) {  // a read that finds nothing continues in a later turn
            reading_->until = asked.next;
            const auto nothing = crdt::key_of(UINT64_MAX);
            return turn.out.fetch(survey_tag, Table::events, nothing, nothing);
        }
        const EventSummary* later = summaries_.from(asked.next + 1);
        reading_->until = std::min(reading_->end, later != nullptr ? later->first : UINT64_MAX);
        return turn.out.fetch(survey_tag, Table::events, crdt::key_of(asked.next),
                              crdt::key_of(reading_->until - 1));
    }
    if (asked.dead) {
        asked.dead->last = std::to_string(asked.next);
        asked.dead->more = more;
        turn.out.answer(asked.call, Ok{std::move(*asked.dead)});
    } else {
        imprint_ = reading_->survey.imprint();
        first_open_ = reading_->first_open;
        GroupList list = reading_->survey.list(turn.now.mesh_time());
        for (GroupInfo& group : list.groups) hooks_.add_losses(group);
        turn.out.answer(asked.call, Ok{std::move(list)});
    }
    reading_.reset();
}

// False if the events of the range must be read.
bool SurveyService::pass(const EventSummary& summary, Moment now) {
    GroupSurvey& survey = reading_->survey;
    if (summary.end > reading_->end) return false;
    if (reading_->asked.dead) return !survey.may_have_rejected(summary);
    const auto wait = [&](const EventSeries& series) {
        return wait_of(series.type, series.first_number, series.oldest_ms, now);
    };
    for (const EventSeries& series : summary.series) {
        if (!survey.can_count(series, wait(series), series.is_whole(store_.events()))) return false;
    }
    for (const EventSeries& series : summary.series) {
        if (survey.look(series, wait(series)))
            reading_->first_open = std::min(reading_->first_open, summary.first);
    }
    return true;
}

GroupSurvey::Wait SurveyService::wait_of(const std::string& type, std::uint64_t number,
                                         std::uint64_t published_ms, Moment now) const {
    const auto arrival = arrivals_.upper_bound(number);
    const Duration stay = arrival == arrivals_.end() ? Duration{} : now.boot_time - arrival->second;
    const std::uint64_t since_ms = std::min(published_ms, wall_ms(now.mesh_time() - stay));
    const Duration age = now.mesh_time().time_since_epoch() - std::chrono::milliseconds(since_ms);
    const Duration* most = rules_.policy().max_lag_of(type);
    return {since_ms, most != nullptr && age > *most};
}

bool SurveyService::on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                               const Turn& turn) {
    if (summaries_.on_fetched(tag, records, turn.out)) {
        summaries_.follow(store_.events(), turn.out);
        return true;
    }
    if (tag != survey_tag) return false;
    if (records.empty()) reading_->asked.next = reading_->until;
    Decoder decoder;
    for (const FetchedRecord& record : records) {
        if (reading_->bytes >= limits::page_bytes) break;
        const std::uint64_t number = load_u64(ByteView(record.key).first(crdt::number_bytes));
        const auto event = fetched_event(decoder, record, turn.out);
        if (event) look(number, *event, turn.now);
        reading_->asked.next = number + 1;
    }
    go_on(turn);
    begin(turn);
    return true;
}

void SurveyService::look(std::uint64_t number, const crdt::StoredEvent& event, Moment now) {
    Reading& reading = *reading_;
    if (reading.asked.dead) {
        const auto twin = crdt::twin_in(event);
        const crdt::StoredEvent& published = twin ? twin->event : event;
        for (const auto& [group, why] : reading.survey.rejections(published)) {
            CloudEvent shown = event_of(published, number, now.mesh_time());
            // The list must not fail for data that is missing, or that many groups have rejected.
            const auto blob = BlobRef::from_value(shown.data);
            const bool is_full = reading.bytes > limits::response_bytes / 2;
            if (blob && (is_full || !blobs_.store.has(*blob))) shown.data = {};
            reading.asked.dead->events.push_back({group, why, std::move(shown)});
            reading.bytes += letter_bytes + whole_size(event.contents);
        }
        return;
    }
    if (reading.survey.look(event, wait_of(event.type, number, event.time.ms(), now)))
        reading.first_open = std::min(reading.first_open, number);
}

STARLING_REGISTER_SERVICE(SurveyService)

}  // namespace starling::node
