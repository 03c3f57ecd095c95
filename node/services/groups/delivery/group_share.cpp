#include "node/services/groups/delivery/group_share.hpp"

#include "base/mutant.hpp"
#include "node/services/groups/delivery/group_difference.hpp"
#include "node/services/groups/mail/mail.hpp"
#include "node/services/groups/records/agreed_records.hpp"
#include "node/services/groups/records/group_writes.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration write_rest = std::chrono::milliseconds{200};  // after a failure or a removal
constexpr Duration handover_awaited = std::chrono::seconds{1};   // I3
constexpr Duration commit_overdue = std::chrono::seconds{1};     // I4

// A slot without an owner and without requeued events needs nothing until an event arrives.
bool is_vacant(const SlotRecord& record) {
    return record.owner.is_nobody() && record.checkpoint.again.empty() &&
           !DeadLetters::has_requeued(record);
}

// I4. Another node may have taken the slot and handled its events. The next write clears
// `has_failed`, and a slot with reports always makes one. Readers of a mailbox await each commit.
bool cannot_commit(const GroupPartition& slot, const ConsumerLiveness& liveness) {
    return !slot.is_mailbox && (liveness.is_cut_off() || (slot.has_failed && !slot.done.empty()));
}

// A new page may displace the oldest, whose letters were all published by now.
std::optional<GroupWrite> tended(const DeadLetters& letters, const SlotRecord& record,
                                 const Turn& turn) {
    if (record.pages.size() < DeadLetters::pages_max) return letters.tend(record);
    SlotRecord next = record;
    next.note_discarded(wall_ms(turn.now.mesh_time()));
    return letters.tend(next);
}

}  // namespace

void GroupShare::join(CallId call, const GroupServeAsk& ask) {
    const GroupOptions& options = ask.options;
    GroupConsumer& consumer = deliveries_.consumers()[call];
    consumer = {options, {context_.self, context_.boot, call.value, options.agent}};
    // A timeout would run while its delivery waits at the consumer.
    if (ask.prefetch && options.limit == Duration{} && !is_mail(options.type))
        consumer.prefetch.allow(options.batch);
    // Only a reader of the mail service can give a message up.
    if (is_mail(options.type) && (call.value & internal_calls) == 0)
        consumer.options.max_attempts = 0;
}

void GroupShare::drain(CallId call) {
    const auto found = deliveries_.consumers().find(call);
    if (found != deliveries_.consumers().end()) found->second.is_draining = true;
}

void GroupShare::leave(CallId call) {
    const auto found = deliveries_.consumers().find(call);
    if (found == deliveries_.consumers().end()) return;
    found->second.has_ended = true;
    found->second.works_at_end = found->second.works;
    deliveries_.spare_prefetched(call);
}

bool GroupShare::is_busy() const {
    return deliveries_.is_busy() || std::ranges::any_of(slots_, [](const GroupPartition& slot) {
               return !slot.done.empty() || !slot.committing.empty();
           });
}

bool GroupShare::is_over() const {
    const auto is_ours = [&](const GroupMember& member) {
        return member.node == context_.self && member.boot == context_.boot;
    };
    return deliveries_.consumers().empty() && !writing_ &&
           std::ranges::none_of(slots_, &GroupPartition::is_writing) &&
           (!record_ || std::ranges::none_of(record_->members, is_ours));
}

bool GroupShare::is_idle() const {
    const auto has_work = [](const GroupPartition& slot) {
        return slot.is_writing || slot.has_news || !slot.done.empty() || !slot.queue.empty();
    };
    const auto is_joined = [](const auto& each) {
        return each.second.is_told && !each.second.has_ended;
    };
    return record_ && !writing_ && deliveries_.empty() && !feed_.is_sorting() &&
           feed_.unread() == 0 && feed_.source().is_quiet() &&
           std::ranges::none_of(slots_, has_work) &&
           std::ranges::all_of(deliveries_.consumers(), is_joined) && !next_deadline();
}

GroupConsumer* GroupShare::consumer_of(const GroupMember& member) {
    if (member.boot != context_.boot || member.node != context_.self) return nullptr;
    const auto found = deliveries_.consumers().find(CallId{member.call});
    return found == deliveries_.consumers().end() ? nullptr : &found->second;
}

// A bit for each slot that falls to a consumer here.
std::uint32_t GroupShare::own_slots() {
    std::uint32_t slots = 0;
    for (std::uint32_t number = 0; number < group_slots; ++number) {
        const GroupConsumer* consumer = consumer_of(slots_[number].falls_to);
        if (consumer != nullptr && !consumer->has_ended) slots |= 1U << number;
    }
    return slots;
}

bool GroupShare::is_listed(const GroupMember& member) const {
    return std::ranges::any_of(record_->members,
                               [&](const GroupMember& each) { return each.is(member); });
}

void GroupShare::add_peers(std::set<NodeId>& peers) const {
    if (!record_) return;
    for (const GroupMember& member : record_->members) {
        const bool is_peer = member.node != context_.self;
        if (is_peer && context_.gossip.is_present(member.node)) peers.insert(member.node);
    }
}

bool GroupShare::may_work(const GroupPartition& slot, const GroupConsumer& owner) const {
    return !owner.has_ended && slot.record.reset == record_->reset;
}

// ------------------------------------------------------------------------------- what is agreed

void GroupShare::read_group(const Turn& turn) {
    auto [record, version] = context_.departed.group(group_key(name_), turn.out);
    const std::uint64_t reset = record ? record->reset : 0;
    if (record && record->is_removed()) record.reset();
    const bool is_new = record && !record_;
    const bool begins = std::exchange(last_reset_, reset) != reset;
    record_ = std::move(record);
    version_ = std::move(version);
    for (std::uint32_t number = 0; record_ && number < group_slots; ++number) {
        const GroupMember* owner = owner_of(*record_, number);
        slots_[number].falls_to = owner == nullptr ? GroupMember() : *owner;
        slots_[number].is_mailbox = is_mail(record_->type);
    }
    if (begins) begin_again(turn);
    for (std::uint32_t slot = 0; is_new && slot < group_slots; ++slot) on_copy(slot, turn);
    // A group that begins sorts all that is there.  One that is under way need not wait for that.
    const auto has_begun = [&](const GroupPartition& slot) { return slot.record.reset == reset; };
    if (is_new && std::ranges::any_of(slots_, has_begun)) feed_.continue_at_once();
}

void GroupShare::begin_again(const Turn& turn) {
    feed_.begin_again();
    for (std::uint32_t number = 0; number < group_slots; ++number) {
        deliveries_.abandon(number, turn);
        GroupPartition& slot = slots_[number];
        slot.give_up(turn);
        slot.queue.clear();
        slot.twins.clear();
        if (!slot.record.checkpoint.again.empty()) feed_.rewind();
        slot.rests = turn.now.boot_time;
    }
}

bool GroupShare::note_if_done(GroupPartition& slot, const QueuedEvent& event) {
    const bool is_done = feed_.is_done(slot, event);
    if (is_done) slot.latest = std::max(slot.latest, event.published);
    return is_done;
}

void GroupShare::drop_done(GroupPartition& slot) {
    slot.queue.drop_done([&](const QueuedEvent& event) { return note_if_done(slot, event); });
}

void GroupShare::on_copy(const std::optional<std::uint32_t>& number, const Turn& turn) {
    if (!number) return read_group(turn);
    if (!record_) return;  // it is read with the group
    GroupPartition& slot = slots_[*number];
    auto [record, version] = context_.departed.slot(slot_key(name_, *number), turn.out);
    const SlotRecord before = std::exchange(slot.record, std::move(record).value_or(SlotRecord()));
    slot.version = std::move(version);
    slot.is_tidy = false;
    // Outputs that another writer appended may not be replicated yet.
    if (!slot.is_writing && before.next_output() != slot.record.next_output()) {
        slot.is_spread = false;
    }
    const bool is_here = consumer_of(slot.record.owner) != nullptr;
    if (is_here != (consumer_of(before.owner) != nullptr)) {
        turn.out.trace(is_here ? Event::slot_taken : Event::slot_lost,
                       short_hash(view_of(name_), 0), *number, slot.record.next_output());
    }
    if (!before.owner.is(slot.record.owner)) {
        deliveries_.abandon(*number, turn);
        slot.has_news = slot.has_survived = false;
        slot.hands_over.reset();
        slot.queue.tries().clear();
        for (const EventTries& each : slot.record.tries) slot.queue.tries()[each.place] = each;
    }
    const bool only_advances = before.reset == slot.record.reset &&
                               before.checkpoint.since_ms == slot.record.checkpoint.since_ms &&
                               before.checkpoint.again.empty();
    if (only_advances) {
        for (const QueueKey& key : slot.queue.named_by(slot.record.checkpoint)) {
            const QueuedEvent* event = slot.queue.find(key);
            if (event != nullptr && note_if_done(slot, *event)) slot.queue.drop(key);
        }
    } else {
        drop_done(slot);
    }
    slot.forget_finished_twins();
    const auto is_known = [&](const Floor& place) { return before.checkpoint.is_again(place); };
    if (std::ranges::all_of(slot.record.checkpoint.again, is_known)) return;
    slot.queue.look_again();
    feed_.rewind();
}

// -------------------------------------------------------------------------------------- members

void GroupShare::tend_members(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    if (writing_ || now < rests_ || liveness_.is_cut_off()) return;
    const auto is_gone = [&](const GroupMember& member) {
        return member.node == context_.self ? consumer_of(member) == nullptr
                                            : liveness_.is_gone(member, now);
    };
    const auto is_current = [&](const auto& each) {
        return std::ranges::count(record_->members, each.second.member) > 0;
    };
    if (record_ && std::ranges::none_of(record_->members, is_gone) &&
        std::ranges::all_of(deliveries_.consumers(), is_current)) {
        return;
    }
    GroupRecord next = record_.value_or(GroupRecord());
    const auto before = next.members;
    std::erase_if(next.members, is_gone);
    for (const auto& [call, consumer] : deliveries_.consumers()) {
        const GroupMember& member = consumer.member;
        const auto listed = std::ranges::find_if(
            next.members, [&](const GroupMember& each) { return each.is(member); });
        if (consumer.has_ended) continue;
        if (listed != next.members.end()) {
            listed->avoids = member.avoids;
            continue;
        }
        const GroupOptions& options = consumer.options;
        if (next.is_removed()) {
            next = {
                options.type, last_reset_ + 1, feed_.beginning(options, turn), {}, options.ordered};
        }
        const bool has_room = next.members.size() < limits::list_entries;
        if (has_room && !difference(next, options)) next.members.push_back(member);
    }
    if (next.members == before) return;
    // A consumer that only seems gone lists itself again at once. Without a rest after its removal,
    // the two nodes would undo each other's writes as fast as the network allows.
    const bool removes_peer = std::ranges::any_of(before, [&](const GroupMember& member) {
        return member.node != context_.self && is_gone(member);
    });
    writing_ = true;
    context_.calls.ask(
        group_write_ask({group_key(name_), value_of_record(next), version_}, context_.gossip),
        [this, removes_peer, expected = version_](const Result<Written>& written,
                                                  const Turn& later) {
            writing_ = false;
            if (written ? !removes_peer : is_superseded(written, expected, version_)) return;
            rests_ = later.now.boot_time + write_rest;
        });
}

void GroupShare::end_consumers_if_undecodable(const Turn& turn) {
    std::string key = version_ == undecodable_version ? group_key(name_) : std::string();
    for (std::uint32_t number = 0; record_ && number < group_slots; ++number) {
        if (slots_[number].version == undecodable_version) key = slot_key(name_, number);
    }
    if (key.empty()) return;
    for (auto& [call, consumer] : deliveries_.consumers()) {
        if (!consumer.has_ended) turn.out.answer(call, Failed{record_undecodable(key)});
        consumer.has_ended = consumer.is_draining = true;
    }
}

void GroupShare::tell_members(const Turn& turn) {
    for (auto& [call, consumer] : deliveries_.consumers()) {
        if (consumer.has_ended) continue;
        if (const auto differs = difference(*record_, consumer.options)) {
            consumer.has_ended = consumer.is_draining = true;
            turn.out.answer(call, Failed{*differs});
        } else if (!consumer.is_told && is_listed(consumer.member)) {
            consumer.is_told = true;
            consumer.notify({.consumer = context_.id_of(call.value)}, turn);
        }
    }
}

// ----------------------------------------------------------------------------------------- slots

void GroupShare::on_tick(const Turn& turn) {
    acted_ = turn.now.boot_time;
    deliveries_.on_tick(turn);
    if (!context_.store.has_caught_up()) return;  // what is agreed may not be here yet
    if (!std::exchange(is_read_, true)) read_group(turn);
    if (std::exchange(pages_, context_.departed.pages()) != context_.departed.pages()) {
        for (std::uint32_t number = 0; record_ && number < group_slots; ++number) {
            on_copy(number, turn);
            drop_done(slots_[number]);  // the pages also count for the group's beginning
        }
    }
    end_consumers_if_undecodable(turn);
    if (record_ && feed_.follow_losses(own_slots(), turn)) deliveries_.end_reads();
    feed_.follow_log();
    if (record_) {
        tell_members(turn);
        ++first_slot_;
        for (std::uint32_t turns = 0; turns < group_slots; ++turns) {
            const std::uint32_t number = (first_slot_ + turns) % group_slots;
            if (auto write = tend_slot(number, turn)) write_slot(number, std::move(*write));
        }
        feed_.follow_log();  // a slot that has parked subjects has room again
        feed_.read_on(turn);
    }
    std::erase_if(deliveries_.consumers(), [&](const auto& each) {
        const GroupConsumer& consumer = each.second;
        const auto has = [&](const GroupPartition& slot) {
            return slot.is_writing || (record_ && slot.record.owner.is(consumer.member));
        };
        return consumer.has_ended && consumer.works == 0 && std::ranges::none_of(slots_, has);
    });
    tend_members(turn);
}

GroupWrite GroupShare::write_of(std::uint32_t number, const SlotRecord& record) const {
    const GroupPartition& slot = slots_[number];
    GroupWrite write{slot_key(name_, number), value_of_record(record), slot.version};
    write.repeats = record.repeated - std::min(record.repeated, slot.record.repeated);
    return write;
}

void GroupShare::write_slot(std::uint32_t number, GroupWrite write) {
    slots_[number].is_writing = true;
    const bool is_page = write.is_page;
    const auto then = [this, number, is_page, repeats = write.repeats,
                       expected = slots_[number].version](const Result<Written>& written,
                                                          const Turn& turn) {
        GroupPartition& slot = slots_[number];
        slot.on_written();
        if (written) context_.decisions.count_rollbacks(Rollback::event, repeats);
        deliveries_.on_committed(number, written.has_value());
        // Another writer may have appended outputs while this write waited for its second replica.
        if (!is_page) slot.is_spread = written && written->version == slot.version;
        slot.has_failed = !written && !is_superseded(written, expected, slot.version);
        if (slot.has_failed) slot.rests = turn.now.boot_time + write_rest;
        if (!written) {
            slot.has_news = slot.has_news || !slot.queue.tries().empty();
            slot.is_tidy = false;
        } else if (slot.version != undecodable_version &&
                   std::exchange(slot.swept_epoch, slot.record.pages_epoch) !=
                       slot.record.pages_epoch) {
            delete_unused_pages({context_.store, slot_key(name_, number), turn.out}, slot.record,
                                context_.calls);
        }
    };
    slots_[number].write =
        context_.calls.ask(group_write_ask(std::move(write), context_.gossip), then);
}

// A write takes a round trip to the voters, and another one until a second node has the replica.
void GroupShare::tend_writing(std::uint32_t number, const Turn& turn) {
    GroupPartition& slot = slots_[number];
    GroupConsumer* owner = consumer_of(slot.record.owner);
    const bool stays =
        owner != nullptr && may_work(slot, *owner) && slot.falls_to.is(owner->member);
    // After a death, deliveries wait for a commit anyway, and this one may end that caution.
    if (stays && turn.now.boot_time < slot.overlaps && slot.record.deaths == 0 &&
        !cannot_commit(slot, liveness_) && feed_.may_deliver(slot, turn)) {
        deliveries_.give(number, *owner, turn);  // I4
    }
    // With several voters, a commit is on two disks before its replica is.
    if (context_.quorum.registers().voters() == 1 || !slot.answer_committing(turn)) return;
    // A reader of messages waits for each acknowledgement, so the next one starts at once.
    if (!stays || !slot.is_mailbox || !slot.can_carry()) return;
    context_.calls.end(slot.write);
    slot.on_written();
    slot.is_spread = slot.has_failed = false;
}

// Returns the next write of the slot, if it needs one.
std::optional<GroupWrite> GroupShare::tend_slot(std::uint32_t number, const Turn& turn) {
    GroupPartition& slot = slots_[number];
    if (slot.is_writing) tend_writing(number, turn);
    if (slot.is_writing || turn.now.boot_time < slot.rests) return std::nullopt;
    const bool has_work = !slot.queue.empty() || !slot.done.empty() || slot.has_losses;
    if (!has_work && is_vacant(slot.record)) return std::nullopt;
    slot.overlaps = slot.has_failed ? BootTime{} : turn.now.boot_time + commit_overdue;
    slot.forget_committed(turn);
    if (GroupConsumer* owner = consumer_of(slot.record.owner)) {
        return tend_owned(number, *owner, turn);
    }
    slot.give_up(turn);
    return take(number, turn.out);
}

std::optional<GroupWrite> GroupShare::tend_owned(std::uint32_t number, GroupConsumer& owner,
                                                 const Turn& turn) {
    GroupPartition& slot = slots_[number];
    const BootTime now = turn.now.boot_time;
    const bool works = may_work(slot, owner);
    const bool stays = works && slot.falls_to.is(owner.member);
    if (stays) slot.hands_over.reset();
    if (!stays) slot.overlaps = {};  // the next write may release the slot
    if (!stays && !slot.hands_over) slot.hands_over = now + handover_awaited;
    const bool lingers = !stays && works && slot.queue.in_hand() > 0 && now >= *slot.hands_over;
    if ((stays || lingers) && !cannot_commit(slot, liveness_) && feed_.may_deliver(slot, turn)) {
        deliveries_.give(number, owner, turn);
    }

    // The last outputs must be replicated before new ones replace them in the record.
    const bool gave_out = !slot.record.outputs.empty() || !slot.record.sets.values.empty();
    if (!slot.is_spread && gave_out && !slot.can_carry()) return write_of(number, slot.record);
    if (!slot.record.dead.empty() || !slot.record.pages.empty()) {
        const DeadLetters letters(context_.store, slot_key(name_, number), turn.out, slot.version);
        if (auto write = tended(letters, slot.record, turn)) return write;
    }
    const bool may_gather = stays && !context_.is_draining && !slot.is_mailbox;
    if (may_gather && slot.is_gathering(now)) return std::nullopt;
    const bool reports = stays && slot.has_losses && feed_.source().may_report();
    if (reports || !slot.done.empty() || (slot.has_news && (stays || slot.queue.in_hand() > 0))) {
        deliveries_.on_commit(number);
        SlotRecord next = slot.commit(feed_.may_pass(slot), turn.now.mesh_time());
        feed_.pass_departed(slot, next.checkpoint);
        if (reports) {
            const auto losses = feed_.source().losses();
            next.note_discarded(report_losses(next, {name_, number}, losses, turn.now.mesh_time()));
        }
        // The last commit also releases the slot. The next owner's write replicates its outputs.
        if (!stays && slot.done.empty() && slot.queue.in_hand() == 0) next.owner = {};
        GroupWrite write = write_of(number, next);
        write.trace = deliveries_.trace_of_sets(number, next.sets);
        return write;
    }
    if (stays) return tidy(number, turn.now.mesh_time());
    if (slot.queue.in_hand() > 0) return std::nullopt;
    return write_of(number, slot.released());
}

// A free slot is taken when it has work.
std::optional<GroupWrite> GroupShare::take(std::uint32_t number, Effects& out) {
    const GroupPartition& slot = slots_[number];
    const GroupConsumer* consumer = consumer_of(slot.falls_to);
    if (consumer == nullptr || consumer->has_ended || consumer->member.avoids == all_slots) {
        return std::nullopt;
    }
    const bool has_requeued =
        !slot.record.checkpoint.again.empty() || DeadLetters::has_requeued(slot.record);
    if (slot.queue.empty() && !has_requeued && !slot.has_losses) return std::nullopt;
    const bool is_held = !slot.record.owner.is_nobody() && is_listed(slot.record.owner);
    if (STARLING_MUTANT(174, is_held, false)) return std::nullopt;
    SlotRecord next = slot.taken(consumer->member, consumer->options.batch,
                                 liveness_.has_crashed(slot.record.owner));
    DeadLetters(context_.store, slot_key(name_, number), out).follow_reset(next, *record_);
    return write_of(number, next);
}

std::optional<GroupWrite> GroupShare::tidy(std::uint32_t number, WallTime now) {
    GroupPartition& slot = slots_[number];
    const Checkpoint& checkpoint = slot.record.checkpoint;
    const bool may_shrink = !checkpoint.again.empty() || !slot.queue.tries().empty() ||
                            checkpoint.done.size() >= SlotQueue::window / 2;
    if (slot.is_tidy || !may_shrink || !feed_.may_pass(slot) || feed_.unread() > 0) {
        return std::nullopt;
    }
    auto next = slot.tidied(slot.queue.is_complete() ? feed_.all_received() : Checkpoint());
    if (next && next->dropped > slot.record.dropped) next->note_discarded(wall_ms(now));
    return next ? std::optional(write_of(number, *next)) : std::nullopt;
}

// A deadline that had passed at the last tick needs no further tick.
std::optional<BootTime> GroupShare::next_deadline() const {
    std::optional<BootTime> next;
    const auto add = [&](std::optional<BootTime> time) {
        if (time && *time > acted_) next = earlier(next, time);
    };
    add(rests_);
    add(deliveries_.next_deadline());
    add(feed_.source().next_deadline());
    for (const GroupPartition& slot : slots_) {
        add(slot.rests);
        add(slot.hands_over);
        if (!slot.done.empty()) add(slot.gathers);
        add(slot.queue.next_due(acted_));
    }
    return next;
}

}  // namespace starling::node
