#include "node/services/groups/retention/event_keeper.hpp"

#include "base/fetch_tags.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "crdt/twin_events.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/undecodable.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/groups/mail/mail.hpp"
#include "node/services/groups/records/departed_floors.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

// Between two rounds through a log of messages that nobody read.
constexpr Duration round_rest = std::chrono::hours{1};
constexpr std::uint64_t unread_volumes = 2;
constexpr std::uint64_t disk_part = 4;  // of the space that events have and could have
constexpr std::uint64_t small_disk_bytes = limits::log_bytes / limits::event_bytes_part;

constexpr std::uint64_t keeper_tag = first_tag(Fetcher::event_keeper);

bool has_live(const std::vector<EventClaim>& claims) {
    return std::ranges::any_of(claims, &EventClaim::is_live);
}

}  // namespace

EventKeeper::EventKeeper(const Cores& cores, EventLosses& losses)
    : store_(cores.store),
      gossip_(cores.gossip),
      rules_(cores.rules),
      health_(cores.health),
      departed_(cores.departed),
      losses_(losses),
      follows_policy_(!cores.setup.own_events_bytes()) {
    store_.ask_before_events_go();
}

// A node with a small disk keeps less than the policy says.
void EventKeeper::follow_budget() {
    if (!follows_policy_) return;
    const std::uint64_t of_disk =
        store_.events().bytes() / disk_part + health_.free_bytes / disk_part;
    store_.set_event_budget(
        std::min(rules_.policy().storage().events, std::max(of_disk, small_disk_bytes)));
}

// A volume less than the budget, so that a full log always has a type above its share.
std::uint64_t EventKeeper::fair_share() const {
    const crdt::EventLog& log = store_.events();
    return log.types().fair_share(log.budget() - log.volume_bytes(), log.untyped_bytes());
}

bool EventKeeper::is_thrice_full() const {
    return store_.events().event_bytes() > 3 * store_.events().budget();
}

void EventKeeper::on_tick(const Turn& turn) {
    now_ms_ = wall_ms(turn.now.wall);
    follow_budget();
    const crdt::EventLog& log = store_.events();
    // Old checkpoints are better than none, once the log must shrink.
    if (look_ || !(store_.has_caught_up() || log.is_twice_full())) return;
    while (log.is_oldest_empty()) store_.drop_oldest_events({}, {}, turn.out);
    if (!log.is_due(turn.now.wall)) {
        round_.reset();
        return;
    }
    const BootTime now = turn.now.boot_time;
    const bool is_old = log.is_expired(turn.now.wall) || log.has_too_many_volumes();
    if (is_old && !is_resting(Reason::age, now)) look_ = look_at_oldest(Reason::age, turn);
    if (!look_ && log.is_full() && !is_resting(Reason::size, now)) look_ = look_for_room(turn);
    if (look_) read_on(turn);
}

std::optional<EventKeeper::Look> EventKeeper::look_for_room(const Turn& turn) {
    const crdt::EventLog& log = store_.events();
    const std::uint64_t share = fair_share();
    crdt::EventLog::Types large;
    crdt::EventLog::Types refusing;
    for (const auto& [type, bytes] : log.types().all()) {
        if (rules_.policy().refuses_when_full(type) && !is_thrice_full()) {
            refusing.insert(type);
        } else if (bytes > share) {
            large.insert(type);
        }
    }
    const auto kept = log.oldest_with(refusing, log.end());
    const bool may_go_whole = !kept || kept->first != log.first();
    if (may_go_whole && (log.untyped_bytes() > share || log.oldest_has_only(large))) {
        return look_at_oldest(Reason::size, turn);
    }
    if (const auto volume = large.empty() ? std::nullopt : log.oldest_with(large, untyped_from_)) {
        return Look{Reason::size, *volume, volume->first, log.is_twice_full(), std::move(large)};
    }
    rest(Reason::size, turn.now.boot_time + look_rest, 1);
    return std::nullopt;
}

std::optional<EventKeeper::Look> EventKeeper::look_at_oldest(Reason reason, const Turn& turn) {
    const crdt::EventLog& log = store_.events();
    if (!round_) round_ = log.end();
    if (STARLING_MUTANT(182, log.first() >= *round_, false) && !is_thrice_full()) {  // I3
        round_.reset();
        rest(reason, turn.now.boot_time + round_rest, unread_volumes);
        return std::nullopt;
    }
    const bool is_forced =
        reason == Reason::size ? log.is_twice_full() : log.has_too_many_volumes();
    Look look{reason, {log.first(), log.oldest_end()}, log.first(), is_forced};
    look.survey.emplace(store_, gossip_, &departed_, turn.out);
    return look;
}

void EventKeeper::rest(Reason reason, BootTime until, std::uint64_t volumes) {
    const crdt::EventLog& log = store_.events();
    rests_[reason] = {until, log.bytes() + volumes * log.volume_bytes()};
}

bool EventKeeper::is_resting(Reason reason, BootTime now) const {
    const auto found = rests_.find(reason);
    return found != rests_.end() && now < found->second.until &&
           store_.events().bytes() < found->second.bytes;
}

void EventKeeper::read_on(const Turn& turn) {
    if (look_->next >= look_->volume.end) return conclude(turn);
    look_->drops = store_.events().drops();
    turn.out.fetch(keeper_tag, Table::events, crdt::key_of(look_->next),
                   crdt::key_of(look_->volume.end - 1));
}

bool EventKeeper::on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                             const Turn& turn) {
    if (tag != keeper_tag) return false;
    if (!look_->thins.empty() && look_->drops != store_.events().drops()) {
        read_on(turn);  // the sweeper may have deleted some of these
        return true;
    }
    Decoder decoder;
    std::vector<crdt::NumberedEvent> events;
    look_->next = look_->volume.end;
    for (const FetchedRecord& record : records) {
        const std::uint64_t number = load_u64(ByteView(record.key).first(crdt::number_bytes));
        look_->next = number + 1;
        auto event = fetched_event(decoder, record, turn.out);
        const bool goes = event && (look_->thins.empty() || look_->thins.contains(event->type));
        if (goes) events.push_back({number, std::move(*event)});
    }
    if (look_->thins.empty() ? gather(events, turn) : thin(events, turn)) {
        read_on(turn);
    } else {
        rest(look_->reason, turn.now.boot_time + look_rest, 1);
        look_.reset();
    }
    return true;
}

bool EventKeeper::thin(std::span<const crdt::NumberedEvent> events, const Turn& turn) {
    if (events.empty()) return true;
    const GroupSurvey survey = groups(turn.out);
    std::vector<EventFacts> facts;
    for (const crdt::NumberedEvent& each : events) {
        facts.push_back(EventFacts::of(each.event));
        if (!look_->is_forced && has_live(survey.claims(facts.back(), turn.now.mesh_time())))
            return false;
    }
    record_losses(facts, survey, turn);
    store_.drop_events(events, turn.out);
    evicted_ += events.size();
    turn.out.trace(Event::events_dropped, store_.events().volume_number(events.front().number),
                   store_.events().bytes());
    return true;
}

bool EventKeeper::gather(std::span<const crdt::NumberedEvent> events, const Turn& turn) {
    for (const auto& [number, event] : events) {
        look_->last[event.type] = number;
        if (const std::string_view type = crdt::published_type(event.type); is_mail(type)) {
            // A twin stays as long as the message that it hides behind, which it may have settled.
            auto twin = crdt::twin_in(event);
            if (twin) twin->event.dot = twin->first;
            const Value contents = detail::unpacked(event.contents);
            const bool is_over =
                look_->survey->is_done(mail_group(type), twin ? twin->event : event) ||
                is_undeliverable(contents, event.time.ms(), turn.now.mesh_time());
            if (!is_over) look_->mail.push_back(event);
            continue;
        }
        EventFacts facts = EventFacts::of(event);
        const auto claims = look_->survey->claims(facts, turn.now.mesh_time());
        if (!look_->is_forced && has_live(claims)) return false;
        if (!claims.empty()) look_->claimed.push_back(std::move(facts));
    }
    if (look_->reason == Reason::size) evicted_ += events.size();
    return true;
}

void EventKeeper::conclude(const Turn& turn) {
    Look look = *std::exchange(look_, std::nullopt);
    if (!look.thins.empty()) {
        store_.forget_event_types(look.volume.first, look.thins);
        untyped_from_ = std::max(untyped_from_, look.volume.end);
        return;
    }
    if (!look.claimed.empty()) {  // a consumer may have handled some of them meanwhile
        record_losses(look.claimed, groups(turn.out), turn);
    }
    store_.drop_oldest_events(look.last, look.mail, turn.out);
    rests_.clear();
}

void EventKeeper::record_losses(std::span<const EventFacts> events, const GroupSurvey& survey,
                                const Turn& turn) {
    EventLosses::Groups lost;
    const bool publishes = store_.has_caught_up() && is_first_present(gossip_);
    for (const EventFacts& event : events) {
        for (const EventClaim& claim : survey.claims(event, turn.now.mesh_time())) {
            if (!claim.is_dead_letter) {
                EventLosses::collect(lost, *claim.group, claim.reset, Loss::of(event, claim.slot));
            } else if (claim.is_live && publishes) {
                missed_[*claim.group].add(event.weight);
            }
        }
    }
    losses_.record(lost, turn.out);
}

void EventKeeper::record_unfound(std::span<const crdt::EventGap> gaps, const Turn& turn) {
    const GroupSurvey survey = groups(turn.out);
    EventLosses::Groups lost;
    for (const crdt::EventGap& gap : gaps) survey.add_unfound(gap, turn.now.mesh_time(), lost);
    losses_.record(lost, turn.out);
}

std::vector<WriteAsk> EventKeeper::take_gaps(BootTime now) {
    std::vector<WriteAsk> gaps;
    if (missed_.empty() || (told_ && now < *told_ + look_rest)) return gaps;
    told_ = now;
    for (const auto& [group, missed] : std::exchange(missed_, {})) {
        gaps.push_back({{WriteStep::publish({.type = gap_type(group), .data = missed.data()})}});
        gaps.back().options.agent = mesh_agent;
    }
    return gaps;
}

std::optional<Error> EventKeeper::refusal(std::string_view type) const {
    const crdt::EventLog& log = store_.events();
    if (!log.is_full() || !rules_.policy().refuses_when_full(type)) return std::nullopt;
    const auto own = log.types().all().find(type);
    if (own == log.types().all().end() || own->second <= fair_share()) return std::nullopt;
    return Error{ErrorCode::overloaded, "events_full",
                 "the event log is full: events of the type " + std::string(type) + " take " +
                     size_text(own->second) + " of its " + size_text(log.budget()),
                 "raise storage.events in the policy, or shorten the type's keep", Changed::no};
}

PoolUse EventKeeper::use() const {
    const crdt::EventLog& log = store_.events();
    PoolUse pool{"events", log.event_bytes(), log.budget(),
                 follows_policy_ ? "add consumers, or raise storage.events in the policy"
                                 : "add consumers, or raise --history-size"};
    for (const auto& [type, bytes] : log.types().all()) {
        pool.add_user(type, bytes);
        pool.is_refusing = pool.is_refusing || refusal(type).has_value();
    }
    if (pool.is_refusing)
        pool.advice = "shorten the keep of the refusing type, or enlarge the pool";
    if (evicted_ > 0 && !pool.largest.empty()) {
        const auto oldest = log.oldest_with({pool.largest.front().first}, log.end());
        if (oldest && oldest->began_ms > 0)
            pool.retention =
                std::chrono::milliseconds(now_ms_ - std::min(now_ms_, oldest->began_ms));
    }
    pool.evicts = true;
    pool.evicted = evicted_;
    for (const auto& [group, own] : losses_.all()) {
        pool.losses.push_back(std::to_string(count_of(own.losses)) + " events that the group " +
                              group + " had not handled");
    }
    return pool;
}

void EventKeeper::measure(Metrics& metrics) const {
    metrics.counters.push_back({"events_lost", losses_.recorded()});
}

}  // namespace starling::node
