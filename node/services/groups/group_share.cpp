#include "node/services/groups/group_share.hpp"

#include "base/mutant.hpp"
#include "node/calls/groups.hpp"
#include "node/kit/public_values.hpp"
#include "node/services/events/event_values.hpp"
#include "node/services/groups/agreed_records.hpp"
#include "node/services/groups/group_sets.hpp"
#include "node/services/groups/mail.hpp"
#include "node/services/state/state_values.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration write_rest = std::chrono::milliseconds{200};  // after one that failed
constexpr Duration on_time = std::chrono::seconds{1};            // after it was published
constexpr std::size_t reasons_kept = 32;     // of the dead letters of a slot, the latest
constexpr std::uint64_t handled_beside = 4;  // batches at most, that who died may have had

void trim_dead(SlotRecord& record) {
    std::vector<DeadEvent>& dead = record.dead;
    if (dead.size() > dead_kept) {
        record.dropped += dead.size() - dead_kept;
        dead.erase(dead.begin(), dead.end() - dead_kept);
    }
    for (std::size_t place = 0; place + reasons_kept < dead.size(); ++place)
        dead[place].why.clear();
}

}  // namespace

GroupShare::GroupShare(const Around& around, std::string name)
    : around_(around), name_(std::move(name)) {}

void GroupShare::join(CallId call, const GroupOptions& options) {
    programs_[call] = {options, {around_.self, around_.boot, call.value, options.agent}};
}

bool GroupShare::is_over() const {
    const auto is_ours = [&](const GroupMember& member) {
        return member.node == around_.self && member.boot == around_.boot;
    };
    return programs_.empty() && !writing_ &&
           (!record_ || std::ranges::none_of(record_->members, is_ours));
}

void GroupShare::leave(CallId call) {
    const auto found = programs_.find(call);
    if (found != programs_.end()) found->second.has_ended = true;
}

std::uint64_t GroupShare::group_hash() const {
    return short_hash(view_of(name_), 0);
}

GroupShare::Program* GroupShare::program_of(const GroupMember& member) {
    if (member.node != around_.self || member.boot != around_.boot) return nullptr;
    const auto found = programs_.find(CallId{member.call});
    return found == programs_.end() ? nullptr : &found->second;
}

bool GroupShare::is_gone(const GroupMember& member) const {
    if (member.node == around_.self) {
        return member.boot != around_.boot || !programs_.contains(CallId{member.call});
    }
    const auto view = around_.gossip.member(member.node);
    return !view || !around_.gossip.is_present(member.node) || view->boot() > member.boot;
}

bool GroupShare::is_listed(const GroupMember& member) const {
    return std::ranges::any_of(record_->members,
                               [&](const GroupMember& each) { return each.is(member); });
}

bool GroupShare::is_done(const Slot& slot, const QueuedEvent& event) const {
    const auto has = [&](const Checkpoint& checkpoint) {
        return checkpoint.has(event.key.place, event.key.time.ms());
    };
    const bool is_current = slot.record.reset == record_->reset;
    if (is_current && slot.record.checkpoint.is_again(event.key.place)) return false;
    return has(record_->begin) || (is_current && has(slot.record.checkpoint));
}

// Where a new group begins: behind everything that this node has.
Checkpoint GroupShare::from_now_on() const {
    std::map<std::uint64_t, Floor> floors;
    const auto add = [&](const crdt::Dot& dot) {
        const Floor floor = floor_at(dot);
        Floor& kept = floors.try_emplace(floor.node, floor).first->second;
        kept = std::max(kept, floor);
    };
    for (const auto& [origin, head] : around_.store.heads()) add({origin, head.counter});
    for (const auto& [stream, last] : around_.store.event_streams().all()) add({stream, last});
    Checkpoint checkpoint;
    for (const auto& [node, floor] : floors) checkpoint.floors.push_back(floor);
    return checkpoint;
}

// ------------------------------------------------------------------------------- what is agreed

void GroupShare::read_group(const Turn& turn) {
    auto [record, version] = agreed_record<GroupRecord>(around_.store, group_key(name_), turn.out);
    const bool is_new = record && !record_;
    const bool begins = is_new || (record && record_->reset != record->reset);
    record_ = std::move(record);
    version_ = std::move(version);
    for (std::uint32_t number = 0; record_ && number < group_slots; ++number) {
        const GroupMember* owner = owner_of(*record_, number);
        slots_[number].falls_to = owner == nullptr ? GroupMember() : *owner;
    }
    if (begins) begin_again(turn);
    for (std::uint32_t slot = 0; is_new && slot < group_slots; ++slot) on_copy(slot, turn);
    // A group that begins sorts all that is there.  One that is under way need not wait for that.
    const auto has_begun = [&](const Slot& slot) { return slot.record.reset == record_->reset; };
    if (is_new && std::ranges::any_of(slots_, has_begun)) level_at_.reset();
}

void GroupShare::begin_again(const Turn& turn) {
    const std::uint64_t since = record_->begin.since_ms;
    constexpr std::uint64_t clocks_differ = 60'000;
    cursor_ =
        since == 0 ? 0 : around_.store.events().number_at(since - std::min(since, clocks_differ));
    level_at_ = around_.store.events().end();
    for (std::uint32_t number = 0; number < group_slots; ++number) {
        forget_works(number);
        Slot& slot = slots_[number];
        slot.queue.clear();
        give_up(slot.done, turn);
        give_up(slot.committing, turn);
        slot.rests = turn.now.boot_time;
    }
}

void GroupShare::on_copy(const std::optional<std::uint32_t>& number, const Turn& turn) {
    if (!number) return read_group(turn);
    if (!record_) return;  // it is read with the group
    Slot& slot = slots_[*number];
    auto [record, version] =
        agreed_record<SlotRecord>(around_.store, slot_key(name_, *number), turn.out);
    const auto is_known = [&](const Floor& place) {
        return slot.record.checkpoint.is_again(place);
    };
    const bool asks_again = record && !std::ranges::all_of(record->checkpoint.again, is_known);
    const bool was_here = program_of(slot.record.owner) != nullptr;
    slot.record = record.value_or(SlotRecord());
    slot.version = std::move(version);
    const bool is_here = program_of(slot.record.owner) != nullptr;
    if (is_here != was_here) {
        turn.out.trace(is_here ? Event::slot_taken : Event::slot_lost, group_hash(), *number,
                       slot.record.next_output());
    }
    slot.queue.drop_done([&](const QueuedEvent& event) {
        const bool is_over = is_done(slot, event);
        if (is_over) slot.latest = std::max(slot.latest, event.key.time);
        return is_over;
    });
    if (!asks_again) return;
    slot.queue.look_again();
    cursor_ = 0;
}

void GroupShare::on_written(const std::optional<std::uint32_t>& number, bool is_agreed,
                            BootTime now) {
    if (!number) {
        writing_ = false;
        if (!is_agreed) rests_ = now + write_rest;
        return;
    }
    Slot& slot = slots_[*number];
    slot.is_writing = false;
    slot.is_spread = is_agreed;
    if (!is_agreed) slot.rests = now + write_rest;
    settle(slot);
}

// What the copy does not have was not committed.
void GroupShare::settle(Slot& slot) {
    for (const Done& done : slot.committing) {
        for (const QueueKey& event : done.keys) {
            slot.queue.mark(event, QueuedEvent::State::reported);
        }
    }
    slot.done.insert(slot.done.begin(), std::make_move_iterator(slot.committing.begin()),
                     std::make_move_iterator(slot.committing.end()));
    slot.committing.clear();
}

// Others handle these events.
void GroupShare::give_up(std::vector<Done>& done, const Turn& turn) {
    for (const Done& each : std::exchange(done, {})) {
        if (each.awaited_by) turn.out.answer(*each.awaited_by, Ok{WorkReported{false}});
    }
}

// A commit may be agreed on although its write failed, or after it did.
void GroupShare::forget_committed(Slot& slot, const Turn& turn) {
    std::erase_if(slot.done, [&](const Done& done) {
        const auto is_left = [&](const QueueKey& event) { return slot.queue.find(event); };
        if (STARLING_MUTANT(176, std::ranges::all_of(done.keys, is_left), true)) return false;
        for (const QueueKey& event : done.keys) slot.queue.put_back(event, {});
        if (done.awaited_by) turn.out.answer(*done.awaited_by, Ok{WorkReported{true}});
        return true;
    });
}

// -------------------------------------------------------------------------------------- members

std::optional<GroupWrite> GroupShare::tend_members(BootTime now) {
    if (writing_ || now < rests_) return std::nullopt;
    GroupRecord next = record_.value_or(GroupRecord());
    const auto before = next.members;
    std::erase_if(next.members, [&](const GroupMember& member) { return is_gone(member); });
    for (const auto& [call, program] : programs_) {
        if (!record_ && next.type.empty()) {
            next.type = program.options.type;
            next.begin = program.options.since_ms
                             ? Checkpoint{*program.options.since_ms, {}, {}, {}}
                             : from_now_on();
        }
        const GroupMember& member = program.member;
        const bool is_new = std::ranges::none_of(
            next.members, [&](const GroupMember& each) { return each.is(member); });
        const bool has_room = next.members.size() < limits::list_entries;
        if (is_new && has_room && !program.has_ended) next.members.push_back(member);
    }
    if (next.members == before) return std::nullopt;
    writing_ = true;
    return GroupWrite{group_key(name_), value_of_record(next), version_, std::nullopt};
}

void GroupShare::tell_members(const Turn& turn) {
    for (auto& [call, program] : programs_) {
        if (program.is_told || program.has_ended) continue;
        const bool differs = program.options.type != record_->type;
        if (!differs && !is_listed(program.member)) continue;
        program.is_told = true;
        if (!differs) {
            turn.out.stream(call, Ok{GroupWork{}});
            continue;
        }
        program.has_ended = true;
        turn.out.answer(call, Failed{Error{ErrorCode::conflict, "group_differs",
                                           "the group " + name_ + " handles events of " +
                                               record_->type + ", not of " + program.options.type,
                                           "take another name for this group", Changed::no}});
    }
}

// ---------------------------------------------------------------------------------------- events

std::optional<std::uint64_t> GroupShare::wanted() const {
    return record_ ? std::optional(cursor_) : std::nullopt;
}

void GroupShare::look(std::uint64_t number, const crdt::StoredEvent& event, WallTime now) {
    if (number < cursor_ || !is_for_group(name_, record_->type, event.type)) return;
    const Value contents = detail::unpacked(event.contents);
    Slot& slot = slots_[slot_of(contents)];
    QueuedEvent queued;
    queued.key = {event.order(), floor_at(event.dot)};
    queued.number = number;
    queued.subject = subject_of(contents);
    const bool is_late = is_mail(event.type) && is_undeliverable(contents, event.time.ms(), now);
    const bool is_over = is_late || is_done(slot, queued);
    if (is_over) slot.latest = std::max(slot.latest, queued.key.time);
    queued.late = queued.key.time < slot.latest && age_of(event.time, now) > on_time;
    slot.queue.look(queued, is_over);
}

void GroupShare::looked_up_to(std::uint64_t end) {
    cursor_ = std::max(cursor_, end);
}

// I5.  Events that this node missed stand in its log behind later ones.
void GroupShare::follow_log() {
    const bool has_gaps = !around_.store.event_gaps().empty();
    if (std::exchange(has_gaps_, has_gaps) || has_gaps) level_at_ = around_.store.events().end();
    if (!has_gaps && level_at_ && cursor_ >= *level_at_) level_at_.reset();
    for (Slot& slot : slots_) {
        if (const auto left = slot.queue.left_out()) cursor_ = std::min(cursor_, *left);
    }
    const std::uint64_t mixed_end = STARLING_MUTANT(231, around_.store.events().mixed_end(), 0U);
    if (cursor_ < mixed_end) level_at_ = std::max(level_at_.value_or(0), mixed_end);
}

// ----------------------------------------------------------------------------------------- slots

std::vector<GroupWrite> GroupShare::act(std::uint64_t& last_work, const Turn& turn) {
    std::vector<GroupWrite> writes;
    acted_ = turn.now.boot_time;
    if (!around_.store.has_caught_up()) return writes;  // what is agreed may not be here yet
    if (!std::exchange(is_read_, true)) read_group(turn);
    follow_log();
    expire_works(turn.now.boot_time);
    if (record_) {
        tell_members(turn);
        ++first_slot_;
        for (std::uint32_t turns = 0; turns < group_slots; ++turns) {
            const std::uint32_t number = (first_slot_ + turns) % group_slots;
            Slot& slot = slots_[number];
            const auto next = tend_slot(number, last_work, turn);
            if (!next) continue;
            slot.is_writing = true;
            writes.push_back(
                {slot_key(name_, number), value_of_record(*next), slot.version, number});
        }
        std::erase_if(programs_, [&](const auto& each) {
            const auto has = [&](const Slot& slot) {
                return slot.is_writing || slot.record.owner.is(each.second.member);
            };
            return each.second.has_ended && std::ranges::none_of(slots_, has);
        });
    }
    if (auto write = tend_members(turn.now.boot_time)) writes.push_back(std::move(*write));
    return writes;
}

// The record that it should have now; nothing: there is nothing to change.
std::optional<SlotRecord> GroupShare::tend_slot(std::uint32_t number, std::uint64_t& last_work,
                                                const Turn& turn) {
    Slot& slot = slots_[number];
    if (slot.is_writing || turn.now.boot_time < slot.rests) return std::nullopt;
    forget_committed(slot, turn);
    Program* holder = program_of(slot.record.owner);
    if (holder == nullptr) {
        forget_works(number);
        for (const Done& done : slot.done) {  // others have it
            for (const QueueKey& event : done.keys) slot.queue.put_back(event, {});
        }
        give_up(slot.done, turn);
        return taken(number);
    }
    const bool stays = !holder->has_ended && slot.record.reset == record_->reset &&
                       slot.falls_to.is(holder->member);
    // The voter of a mesh of two goes on alone: nobody else has what it missed.
    const bool is_alone = turn.links.empty() && around_.gossip.belonging_count() <= 2;
    const bool is_level = !level_at_ || (has_gaps_ && is_alone);
    if (stays && is_level && !around_.is_draining) {
        reject_poison(slot, turn.now.boot_time);
        give(number, CallId{holder->member.call}, *holder, last_work, turn);
    }
    // What was given out last must outlive any disk before other outputs take its place.
    const bool gave_out = !slot.record.outputs.empty() || !slot.record.sets.values.empty();
    if (!slot.is_spread && gave_out) return slot.record;
    if (stays && is_gathering(slot, turn.now.boot_time)) return std::nullopt;
    if (!slot.done.empty()) return committed(number, turn);
    if (!stays && (holder->has_ended || slot.queue.in_hand() == 0)) return let_go(number, *holder);
    return std::nullopt;
}

// Free slots are taken when there is something to do.
std::optional<SlotRecord> GroupShare::taken(std::uint32_t number) {
    const Slot& slot = slots_[number];
    const Program* program = program_of(slot.falls_to);
    if (program == nullptr || program->has_ended || slot.queue.empty()) return std::nullopt;
    const bool was_held = !slot.record.owner.is_nobody();
    if (STARLING_MUTANT(174, was_held && is_listed(slot.record.owner), false)) return std::nullopt;
    SlotRecord next = slot.record;
    next.owner = program->member;
    if (was_held) {
        ++next.deaths;
        const std::uint64_t in_hand = handled_beside * program->options.batch + next.gathered;
        next.repeated += std::min<std::uint64_t>(in_hand, slot.queue.size());
    }
    if (next.reset != record_->reset) next.begin_again(record_->reset);
    return next;
}

// For whoever is next.
SlotRecord GroupShare::let_go(std::uint32_t number, const Program& holder) {
    Slot& slot = slots_[number];
    SlotRecord next = slot.record;
    const std::size_t in_hand = slot.queue.in_hand();
    if (holder.has_ended && in_hand > 0) ++next.deaths;
    next.repeated += std::exchange(slot.repeated, 0) + in_hand;
    next.owner = {};
    forget_works(number);
    return next;
}

SlotRecord GroupShare::committed(std::uint32_t number, const Turn& turn) {
    Slot& slot = slots_[number];
    SlotRecord next = slot.record;
    next.first_output = next.next_output();
    next.outputs.clear();
    next.gathered = 0;
    std::vector<GroupSet>& sets = next.sets.values;
    sets.clear();
    std::size_t bytes = 0;
    while (!slot.done.empty()) {
        Done& done = slot.done.front();
        bytes += done.bytes();
        const bool fits = bytes <= output_bytes && sets.size() + done.sets.size() <= group_sets_max;
        if (!fits && !slot.committing.empty()) break;
        sets.insert(sets.end(), done.sets.begin(), done.sets.end());
        next.gathered += done.keys.size();
        for (const QueueKey& event : done.keys) {
            if (done.rejected) {
                next.dead.push_back({event.place, *done.rejected});
                turn.out.trace(Event::event_rejected, group_hash(), number,
                               slot.queue.find(event)->attempts + 1);
            }
            slot.queue.mark(event, QueuedEvent::State::finished);
        }
        for (const GroupOutput& output : done.outputs) {
            next.last_ms = std::max(next.last_ms, output.time_ms);
            next.outputs.push_back(output);
            next.outputs.back().time_ms = next.last_ms;
        }
        slot.committing.push_back(std::move(done));
        slot.done.erase(slot.done.begin());
    }
    if (!sets.empty()) {
        ++next.sets.commit;
        next.sets.agent = next.owner.agent;
        next.sets.time_ms = std::max(next.sets.time_ms, wall_ms(turn.now.wall));
    }
    trim_dead(next);
    const bool may_pass = !level_at_;
    next.checkpoint = slot.queue.after(next.checkpoint, may_pass);
    next.deaths = 0;
    next.repeated += std::exchange(slot.repeated, 0);
    return next;
}

// What was due at the last look needs no other.
std::optional<BootTime> GroupShare::next_deadline() const {
    std::optional<BootTime> next;
    const auto add = [&](std::optional<BootTime> time) {
        if (time && *time > acted_) next = earlier(next, time);
    };
    add(rests_);
    for (const auto& [id, work] : works_) {
        if (work.until != BootTime::max()) add(work.until);
    }
    for (const Slot& slot : slots_) {
        add(slot.rests);
        if (!slot.done.empty()) add(slot.gathers);
        add(slot.queue.next_due(acted_));
    }
    return next;
}

}  // namespace starling::node
