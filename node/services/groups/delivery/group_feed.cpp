#include "node/services/groups/delivery/group_feed.hpp"

#include "base/mutant.hpp"
#include "crdt/twin_events.hpp"
#include "node/kit/clock_steps.hpp"
#include "node/kit/public_values.hpp"
#include "node/services/groups/mail/mail.hpp"
#include "node/services/groups/records/checkpoints.hpp"
#include "node/services/state/state_values.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration on_time = std::chrono::seconds{1};  // after it was published

}  // namespace

Checkpoint GroupFeed::all_received() const {
    std::map<std::uint64_t, Floor> floors;
    const auto add = [&](const crdt::Dot& dot) {
        const Floor floor = floor_at(dot);
        Floor& kept = floors.try_emplace(floor.node, floor).first->second;
        kept = std::max(kept, floor);
    };
    for (const auto& [origin, head] : context_.store.heads()) add({origin, head.counter});
    for (const auto& [stream, last] : context_.store.event_streams().all()) add({stream, last});
    Checkpoint checkpoint;
    for (const auto& [node, floor] : floors) checkpoint.floors.push_back(floor);
    return checkpoint;
}

Checkpoint GroupFeed::beginning(const GroupOptions& options, const Turn& turn) const {
    if (options.since_ms) return {*options.since_ms};
    Checkpoint received = all_received();
    node::pass_departed(received, context_.departed, context_.departed.pages_received(), {});
    if (!options.type.starts_with(reserved_prefix)) {  // mailboxes emit only reserved types
        const std::string mailboxes = mail_group(mail_types);
        std::set<std::uint64_t> streams;
        const auto add = [&](const GroupPlace& place, const SlotRecord& record) {
            if (!place.group.starts_with(mailboxes)) return;
            streams.insert(floor_at(output_dot(place.group, *place.slot, 1, record.stream)).node);
        };
        each_slot_record(context_.store, turn.out, add);
        std::erase_if(received.floors,
                      [&](const Floor& each) { return streams.contains(each.node); });
    }
    // A longer list would not decode, so the clocks have to tell which events are new.
    const bool fits = received.floors.size() <= limits::page_items;
    return fits ? received : Checkpoint{wall_ms(turn.now.mesh_time())};
}

void GroupFeed::begin_again() {
    const std::uint64_t since = record_ ? record_->begin.since_ms : 0;
    constexpr std::uint64_t clocks_differ = 60'000;
    cursor_ =
        since == 0 ? 0 : context_.store.events().number_at(since - std::min(since, clocks_differ));
    level_at_ = context_.store.events().end();
    forget_log();
    source_.begin(record_.value_or(GroupRecord()));
}

std::optional<std::uint64_t> GroupFeed::wanted() const {
    return record_ && !source_.is_borrowing() ? std::optional(cursor_) : std::nullopt;
}

bool GroupFeed::is_done(const GroupPartition& slot, const QueuedEvent& event) const {
    return is_acknowledged(*record_, slot.record, {event.key.place, event.subject}, event.dated_ms);
}

bool GroupFeed::look(std::uint64_t number, const crdt::StoredEvent& stored, WallTime now) {
    const auto twin = crdt::twin_in(stored);
    const crdt::StoredEvent& event = twin ? twin->event : stored;
    if (number < cursor_ || !is_for_group(name_, record_->type, event.type)) return false;
    order_.note(number, event.order());
    QueuedEvent queued;
    queued.key = {event.order(), floor_at(event.dot)};
    queued.number = number;
    queued.dated_ms = event.time.ms();
    queued.published =
        is_far_ahead(event.time.ms(), now) ? HybridTime::of(wall_ms(now), 0) : event.time;
    const std::uint64_t subject = context_.subjects.of(event.contents);
    const std::uint32_t spread = crdt::spread_in(event.contents);
    queued.subject = record_->subject_for(subject, spread, queued.key.place);
    GroupPartition& slot = slots_[slot_for(queued.subject)];
    if (twin) {
        // Stored twins without a spread fall into different slots, which commit separately.
        const Floor first = floor_at(twin->first);
        if (record_->subject_for(subject, spread, first) != queued.subject) return false;
        slot.add_twin(first, queued.key.place);
    }
    const bool is_late = is_mail(event.type) &&
                         is_undeliverable(detail::unpacked(event.contents), event.time.ms(), now);
    const bool is_over = is_late || is_done(slot, queued);
    if (is_far_ahead(slot.latest.ms(), now)) slot.latest = {};
    if (is_over) slot.latest = std::max(slot.latest, queued.published);
    queued.late = queued.published < slot.latest && age_of(event.time, now) > on_time;
    if (!is_over && may_keep(slot) && !slot.queue.is_full_before(queued.key.time))
        queued.kept = std::make_shared<const KeptEvent>(event, context_.kept_bytes);
    slot.queue.look(std::move(queued), is_over);
    return true;
}

// Until the first consumer here is listed, any slot may fall to it.
bool GroupFeed::may_keep(const GroupPartition& slot) const {
    const auto is_here = [&](const GroupMember& member) { return member.node == context_.self; };
    return !slot.is_mailbox && !source_.is_borrowing() &&
           context_.kept_bytes < KeptEvent::all_bytes_max &&
           (is_here(slot.falls_to) || std::ranges::none_of(record_->members, is_here));
}

void GroupFeed::forget_log() {
    reread_ = {};
    order_ = {};
}

void GroupFeed::LogOrder::note(std::uint64_t number, HybridTime time) {
    last = time;
    if (number < end) return;
    end = number + 1;
    newest = std::max(newest, time);
    disorder = std::max(disorder, newest.packed - time.packed);
}

void GroupFeed::looked_up_to(std::uint64_t end) {
    cursor_ = std::max(cursor_, end);
    for (GroupPartition& slot : slots_) slot.queue.looked_up_to(cursor_);
    if (cursor_ >= reread_.until) reread_ = {};
    if (reread_.slots == 0 || !is_refilled()) return;
    cursor_ = std::exchange(reread_, {}).until;
}

// Whether no slot would take any of the remaining events that were looked at before. Without this,
// every refill would read the whole backlog.
bool GroupFeed::is_refilled() const {
    const HybridTime earliest{order_.last.packed - std::min(order_.last.packed, order_.disorder)};
    for (std::uint32_t number = 0; number < group_slots; ++number) {
        const SlotQueue& queue = slots_[number].queue;
        const bool is_refilling = (reread_.slots >> number & 1U) != 0;
        if (queue.has_parked() || (is_refilling && !queue.is_full_before(earliest))) return false;
    }
    return true;
}

// Slots that drain at the same pace share one read of the log.
void GroupFeed::reopen_slots() {
    const auto reopen = [&](bool is_read_anyway) {
        bool has_any = false;
        for (std::uint32_t number = 0; number < group_slots; ++number) {
            const auto left = slots_[number].queue.left_out(is_read_anyway);
            if (!left) continue;
            reread_ = {std::max(reread_.until, cursor_), reread_.slots | 1U << number};
            cursor_ = std::min(cursor_, *left);
            order_.last = {};
            has_any = true;
        }
        return has_any;
    };
    if (reopen(false)) reopen(true);
}

// I1.  Events that this node missed stand in its log behind later ones.
void GroupFeed::follow_log() {
    const bool has_gaps = !context_.store.event_gaps().empty() || context_.inheritance.is_pending();
    if (std::exchange(has_gaps_, has_gaps) || has_gaps) level_at_ = source_.end();
    if (!has_gaps && level_at_ && cursor_ >= *level_at_) level_at_.reset();
    reopen_slots();
    const std::uint64_t mixed_end = STARLING_MUTANT(231, source_.mixed_end(), 0U);
    if (cursor_ < mixed_end) level_at_ = std::max(level_at_.value_or(0), mixed_end);
}

// I1. The voter of a mesh of two goes on alone: nobody else has what it missed.
bool GroupFeed::may_deliver(const GroupPartition& slot, const Turn& turn) const {
    const bool is_alone = turn.links.empty() && context_.gossip.belonging_count() <= 2;
    const bool lacks_pages = context_.departed.lacks_pages_of(slot.record.checkpoint) ||
                             context_.departed.lacks_pages_of(record_->begin);  // I3
    return !slot.has_losses && !lacks_pages && (!level_at_ || (has_gaps_ && is_alone));
}

void GroupFeed::pass_departed(GroupPartition& slot, Checkpoint& next) const {
    const bool has_seen_all = may_pass(slot) && unread() == 0 && !source_.is_borrowing() &&
                              context_.store.event_gaps().empty();
    const DepartedFloors& departed = context_.departed;
    if (has_seen_all) slot.queue.pass_departed(next, departed, departed.pages_received());
}

GroupSource::Owed GroupFeed::owed() const {
    return [this](std::span<const Loss> losses) {
        std::uint64_t count = 0;
        for (const Loss& loss : losses) {
            if ((mine_ >> loss.slot & 1U) == 0) continue;
            count += unsettled(loss, slots_[loss.slot].record, record_->reset);
        }
        return count;
    };
}

bool GroupFeed::follow_losses(std::uint32_t mine, const Turn& turn) {
    mine_ = mine;
    bool is_idle = !level_at_ && unread() == 0;
    for (std::uint32_t number = 0; number < group_slots; ++number) {
        GroupPartition& slot = slots_[number];
        const bool has_work = !slot.queue.empty() || slot.is_writing;
        is_idle = is_idle && (!has_work || (mine >> number & 1U) == 0);
        slot.has_losses = false;
    }
    const bool has_changed = source_.on_tick(owed(), is_idle, turn);
    for (const Loss& loss : source_.losses()) {
        GroupPartition& slot = slots_[loss.slot];
        slot.has_losses = slot.has_losses || unsettled(loss, slot.record, record_->reset) > 0;
    }
    if (!has_changed) return false;
    for (GroupPartition& slot : slots_) slot.queue.change_log();
    cursor_ = 0;
    forget_log();
    level_at_.reset();
    return true;
}

std::optional<std::uint64_t> GroupFeed::on_given(const NodeId& from, const GroupLogGiven& given,
                                                 const Turn& turn) {
    const auto tag = record_ ? source_.on_given(from, given, owed()) : std::nullopt;
    if (tag != GroupSource::feed_tag) return tag;
    if (cursor_ < source_.page_from()) return std::nullopt;  // it has gone back meanwhile
    Decoder decoder;
    for (const LentEvent& lent : given.events) {
        const auto event = decoded<crdt::StoredEvent>(decoder, lent.record);
        if (!event) continue;
        // A handler must find the state that the event's publisher had seen.
        if (!context_.store.has_passed({event->dot, event->dot})) {
            looked_up_to(lent.number);
            source_.pause(turn.now.boot_time);
            return std::nullopt;
        }
        look(lent.number, *event, turn.now.mesh_time());
    }
    looked_up_to(given.next);
    return std::nullopt;
}

}  // namespace starling::node
