#include "node/services/groups/retention/event_sweeper.hpp"

#include "base/fetch_tags.hpp"
#include "base/mutant.hpp"
#include "crdt/twin_events.hpp"
#include "node/kit/reserved.hpp"
#include "node/kit/undecodable.hpp"
#include "node/services/groups/mail/mail.hpp"

#include <algorithm>
#include <utility>
#include <vector>

namespace starling::node {
namespace {

constexpr std::uint64_t sweeper_tag = first_tag(Fetcher::event_sweeper);
constexpr std::uint64_t grace_part = 8;  // of an event's age: so long its next pass may wait

std::uint64_t whole_ms(Duration time) {
    return static_cast<std::uint64_t>(time / std::chrono::milliseconds{1});
}

}  // namespace

void EventSweeper::on_tick(const Turn& turn) {
    if (std::exchange(version_, rules_.version()) != rules_.version()) {
        const auto longest = rules_.policy().longest_keep();
        store_.keep_events_for(longest.value_or(Duration{}));
        sweeps_ = longest.has_value();
        due_.clear();
        looked_ = 0;
    }
    if (!sweeps_ || pass_ || turn.now.boot_time < rests_ || !store_.has_caught_up()) return;
    const crdt::EventLog& log = store_.events();
    due_.erase(due_.begin(), due_.lower_bound(log.first()));
    const auto due = std::ranges::find_if(
        due_, [&](const auto& each) { return each.second <= wall_ms(turn.now.mesh_time()); });
    if (due != due_.end()) {
        const auto volume = log.volume_of(due_.extract(due).key());
        return begin(volume.first, volume.end, turn);
    }
    rests_ = turn.now.boot_time + rest;
    begin(std::max(std::exchange(looked_, log.end()), log.first()), log.end(), turn);
}

void EventSweeper::begin(std::uint64_t first, std::uint64_t end, const Turn& turn) {
    if (first >= end) return;
    pass_.emplace(Pass{keeper_.groups(turn.out), end});
    read_from(first, turn);
}

void EventSweeper::read_from(std::uint64_t first, const Turn& turn) {
    if (first >= pass_->end) return pass_.reset();
    drops_ = store_.events().drops();
    turn.out.fetch(sweeper_tag, Table::events, crdt::key_of(first), crdt::key_of(pass_->end - 1));
}

bool EventSweeper::on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                              const Turn& turn) {
    if (tag != sweeper_tag) return false;
    Decoder decoder;
    if (!records.empty() && drops_ != store_.events().drops()) {  // the keeper may have taken some
        read_from(load_u64(ByteView(records.front().key).first(crdt::number_bytes)), turn);
        return true;
    }
    std::uint64_t next = pass_->end;
    std::vector<crdt::NumberedEvent> over;
    std::vector<EventFacts> facts;
    for (const FetchedRecord& record : records) {
        const std::uint64_t number = load_u64(ByteView(record.key).first(crdt::number_bytes));
        const auto event = fetched_event(decoder, record, turn.out);
        next = number + 1;
        if (!event || number < store_.events().first() || !look(number, *event, turn)) continue;
        facts.push_back(EventFacts::of(*event));
        over.push_back({number, *event});
    }
    if (!over.empty()) keeper_.record_losses(facts, pass_->groups, turn);
    store_.drop_events(over, turn.out);
    read_from(next, turn);
    return true;
}

bool EventSweeper::look(std::uint64_t number, const crdt::StoredEvent& stored, const Turn& turn) {
    const auto twin = crdt::twin_in(stored);
    const crdt::StoredEvent& event = twin ? twin->event : stored;
    if (event.type.starts_with(reserved_prefix)) return false;  // messages have times of their own
    const Duration* own = rules_.policy().keep_of(event.type);
    const Duration keep = own == nullptr ? store_.events().age() : *own;
    if (keep == Duration{}) return false;
    const auto volume = store_.events().volume_of(number);
    const std::uint64_t now = wall_ms(turn.now.mesh_time());
    const std::uint64_t came = std::max(event.time.ms(), volume.began_ms);
    const std::uint64_t over = came + whole_ms(keep);
    if (over <= now) {
        const auto claims = pass_->groups.claims(EventFacts::of(event), turn.now.mesh_time());
        if (STARLING_MUTANT(225, std::ranges::none_of(claims, &EventClaim::is_live), true))
            return true;
    }
    const std::uint64_t from = std::max(over, now + whole_ms(rest));
    const std::uint64_t due = from + (from - came) / grace_part;
    std::uint64_t& first = due_.try_emplace(volume.first, due).first->second;
    first = std::min(first, due);
    return false;
}

}  // namespace starling::node
