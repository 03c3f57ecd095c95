#include "node/services/groups/retention/event_keeper.hpp"

#include "base/blob_ref.hpp"
#include "base/fetch_tags.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "crdt/twin_events.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"
#include "node/kit/undecodable.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/events/event_values.hpp"
#include "node/services/groups/mail/mail.hpp"
#include "node/services/groups/records/departed_floors.hpp"
#include <starling/question.hpp>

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

Error log_full_for(const KeptVolume::Holder& holder, std::uint64_t budget) {
    const std::string& group = holder.group;
    const std::string need = holder.is_dead_letter ? " has too many dead letters of the type "
                                                   : " has not handled events of the type ";
    const std::string fix = holder.is_dead_letter ? "requeue or drop them (starling dead ls)"
                                                  : "run consumers until the group has caught up";
    return {ErrorCode::overloaded, "events_full",
            "the event log of " + size_text(budget) + " is full, and the group " + group + need +
                holder.pattern,
            fix + ", delete it with starling group rm " + group +
                ", or raise storage.events in the policy",
            Changed::no};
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

std::uint64_t EventKeeper::disk_share() const {
    return store_.events().bytes() / disk_part + health_.free_bytes / disk_part;
}

// A node with a small disk keeps less than the policy says.
void EventKeeper::follow_budget() {
    const std::uint64_t pool = rules_.policy().storage().events;
    if (follows_policy_)
        store_.set_event_budget(std::min(pool, std::max(disk_share(), small_disk_bytes)));
    const std::pair terms(rules_.version(), store_.events().budget() < pool);
    if (std::exchange(kept_for_, terms) == terms) return;
    kept_.clear();
    rests_.erase(Reason::size);
    is_exhausted_ = false;
    if (look_) look_->is_outdated = true;
}

// A volume less than the budget, so that a full log always has a type above its share.
std::uint64_t EventKeeper::fair_share() const {
    const crdt::EventLog& log = store_.events();
    return log.types().fair_share(log.budget() - log.volume_bytes(), log.untyped_bytes());
}

bool EventKeeper::is_thrice_full() const {
    return store_.events().event_bytes() > 3 * store_.events().budget();
}

EventKeeper::Force EventKeeper::force_now() const {
    const crdt::EventLog& log = store_.events();
    const bool has_disk = follows_policy_ && log.event_bytes() <= disk_share();
    if (is_thrice_full() && !has_disk) return Force::all;  // I2
    return log.is_twice_full() || is_blocked() ? Force::unprotected : Force::none;
}

bool EventKeeper::is_protected(std::string_view type) const {
    return !kept_for_.second && !rules_.policy().drops_when_full(type);
}

bool EventKeeper::is_kept_by_policy(std::string_view type) const {
    return rules_.policy().refuses_when_full(type) && !is_thrice_full();
}

// For an event that a live group needs.
bool EventKeeper::stays(const Look& look, std::string_view type) const {
    if (look.force == Force::none || !(look.forced.empty() || look.forced.contains(type)))
        return true;
    return look.force == Force::unprotected && is_protected(type);
}

// A group that keeps up often has a few dead letters, which must not stop its publishers.
bool EventKeeper::blocks(const KeptVolume::Holder& holder, std::uint64_t bytes) const {
    return holder.is_protected &&
           (!holder.is_dead_letter || bytes >= store_.events().volume_bytes() / 2);
}

bool EventKeeper::is_blocked() const {
    return std::ranges::any_of(
        kept_.holders(), [this](const auto& each) { return blocks(each.first, each.second); });
}

// A refusal must not name a group that has just caught up or been deleted.
std::optional<BootTime> EventKeeper::next_deadline() const {
    if (!store_.events().is_full()) return std::nullopt;
    return kept_.next_review(is_exhausted_ && is_blocked());
}

void EventKeeper::review(const Turn& turn) {
    kept_.forget_before(store_.events().first());
    is_exhausted_ = is_exhausted_ && store_.events().is_full();
    const auto due = next_deadline();
    if (due && turn.now.boot_time >= *due && kept_.review(groups(turn.out), turn.now))
        rests_.erase(Reason::size);
}

void EventKeeper::on_tick(const Turn& turn) {
    now_ms_ = wall_ms(turn.now.wall);
    follow_budget();
    review(turn);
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
        if (is_kept_by_policy(type)) {
            refusing.insert(type);
        } else if (bytes > share) {
            large.insert(type);
        }
    }
    const Force force = force_now();
    const auto resists = [&](const auto& each) {
        return force == Force::none || (force == Force::unprotected && each.first.is_protected);
    };
    const KeptVolume* oldest = kept_.find(log.first());
    const auto refused = log.oldest_with(refusing);
    const bool may_go_whole = (!refused || refused->first != log.first()) &&
                              (oldest == nullptr || std::ranges::none_of(oldest->holders, resists));
    const bool has_many_types = log.untyped_bytes() > share;
    if (may_go_whole && (has_many_types || log.oldest_has_only(large))) {
        return look_at_oldest(Reason::size, turn);
    }
    auto look = look_to_thin(large, has_many_types && !kept_.holders().empty());
    if (!look && is_blocked()) look = look_to_thin({}, true);
    if (look) return look;
    is_exhausted_ = true;
    rest(Reason::size, turn.now.boot_time + look_rest, 1);
    return std::nullopt;
}

// Finds the oldest volume in which events of the large types, or of any type, may yet go.
std::optional<EventKeeper::Look> EventKeeper::look_to_thin(const crdt::EventLog::Types& large,
                                                           bool takes_all_types) const {
    const crdt::EventLog& log = store_.events();
    for (auto each = log.closed_volume(log.first()); each;
         each = log.closed_volume(each->volume.end)) {
        // Behind a backlog, subscribers would otherwise lose events that have only just come.
        if (each->is_newest && !kept_.holders().empty()) break;
        const KeptVolume* known = kept_.find(each->volume.first);
        KeptVolume thins;
        if (known != nullptr) thins = {known->types, known->has_all_types};
        Look look{Reason::size, each->volume, each->volume.first,
                  large.empty() ? Force::none : force_now()};
        const auto may_go = [&](const auto& entry) {
            const std::string& type = entry.first;
            const bool is_thinned = thins.has_all_types || thins.types.contains(type);
            return large.contains(type) && (!is_thinned || !stays(look, type));
        };
        if (std::ranges::none_of(each->types->all(), may_go) &&
            !(known == nullptr && each->has_untyped && !large.empty()) &&
            !(takes_all_types && !thins.has_all_types)) {
            continue;
        }
        thins.types.insert(large.begin(), large.end());
        thins.has_all_types = thins.has_all_types || takes_all_types;
        look.thins = std::move(thins);
        look.forced = large;
        return look;
    }
    return std::nullopt;
}

std::optional<EventKeeper::Look> EventKeeper::look_at_oldest(Reason reason, const Turn& turn) {
    const crdt::EventLog& log = store_.events();
    if (!round_) round_ = log.end();
    if (STARLING_MUTANT(182, log.first() >= *round_, false) && !is_thrice_full()) {  // I3
        round_.reset();
        is_exhausted_ = is_exhausted_ && reason == Reason::age;  // only growth ends this rest early
        rest(reason, turn.now.boot_time + round_rest, unread_volumes);
        return std::nullopt;
    }
    const Force for_age = log.has_too_many_volumes() ? Force::all : Force::none;
    Look look{reason,
              {log.first(), log.oldest_end()},
              log.first(),
              reason == Reason::size ? force_now() : for_age};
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
    if (look_->thins && look_->drops != store_.events().drops()) {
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
        if (event && is_looked_for(*event)) events.push_back({number, std::move(*event)});
    }
    if (look_->thins) {
        thin(std::move(events), turn);
    } else if (!gather(events, turn)) {
        if (look_->reason == Reason::age) {
            rest(Reason::age, turn.now.boot_time + look_rest, 1);
            look_.reset();
            return true;
        }
        // The rest of the volume goes one by one.
        look_ = Look{Reason::size, look_->volume, look_->volume.first, look_->force,
                     KeptVolume{.has_all_types = true}};
    }
    read_on(turn);
    return true;
}

bool EventKeeper::is_looked_for(const crdt::StoredEvent& event) const {
    if (!look_->thins) return true;
    const bool is_named = look_->thins->has_all_types
                              ? !crdt::takes_mail_room(crdt::published_type(event.type))
                              : look_->thins->types.contains(event.type);
    return is_named && !is_kept_by_policy(event.type);
}

void EventKeeper::thin(std::vector<crdt::NumberedEvent> events, const Turn& turn) {
    if (events.empty()) return;
    const GroupSurvey survey = groups(turn.out);
    std::vector<EventFacts> facts;
    std::erase_if(events, [&](const crdt::NumberedEvent& each) {
        EventFacts event = EventFacts::of(each.event);
        const auto claims = survey.claims(event, turn.now.mesh_time());
        if (!has_live(claims) || !stays(*look_, event.type)) {
            facts.push_back(std::move(event));
            return false;
        }
        const std::uint64_t bytes = encoded(each.event).size() +
                                    referenced_bytes(each.event.contents) / limits::event_blob_part;
        for (const EventClaim& claim : claims) {
            if (!claim.is_live) continue;
            look_->thins->add(
                {*claim.group, *claim.pattern, claim.is_dead_letter, is_protected(event.type)},
                event, bytes);
        }
        if (look_->thins->types.contains(event.type)) look_->stayed.insert(event.type);
        return true;
    });
    if (events.empty()) return;
    record_losses(facts, survey, turn);
    store_.drop_events(events, turn.out);
    evicted_ += events.size();
    turn.out.trace(Event::events_dropped, store_.events().volume_number(events.front().number),
                   store_.events().bytes());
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
        if (has_live(claims) && stays(*look_, event.type)) return false;
        if (!claims.empty()) look_->claimed.push_back(std::move(facts));
    }
    look_->count += events.size();
    return true;
}

void EventKeeper::conclude(const Turn& turn) {
    Look look = *std::exchange(look_, std::nullopt);
    if (look.thins) {
        if (look.is_outdated) return;
        crdt::EventLog::Types gone = look.thins->types;
        std::erase_if(gone, [&](const auto& type) {
            return look.stayed.contains(type) || is_kept_by_policy(type);
        });
        store_.forget_event_types(look.volume.first, gone);
        return kept_.remember(look.volume.first, std::move(*look.thins));
    }
    if (look.reason == Reason::size) evicted_ += look.count;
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
    if (!log.is_full() || type.starts_with(reserved_prefix) || type == question_event)
        return std::nullopt;
    if ((is_exhausted_ || log.is_twice_full()) && is_protected(type)) {
        for (const auto& [holder, bytes] : kept_.holders()) {
            if (blocks(holder, bytes) && fits(holder.pattern, type))
                return log_full_for(holder, log.budget());
        }
    }
    if (!rules_.policy().refuses_when_full(type)) return std::nullopt;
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
        const auto refused = pool.is_refusing ? std::nullopt : refusal(type);
        if (!refused) continue;
        pool.is_refusing = true;
        pool.advice = refused->message + "; " + refused->hint;
    }
    if (evicted_ > 0 && !pool.largest.empty()) {
        const auto oldest = log.oldest_with({pool.largest.front().first});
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
