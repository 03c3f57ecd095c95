#include "node/services/groups/management/group_changes.hpp"

#include "base/fetch_tags.hpp"
#include "node/services/groups/mail/mail.hpp"
#include "node/services/groups/records/agreed_records.hpp"
#include "node/services/groups/records/group_writes.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace starling::node {
namespace {

using GroupAction = GroupChange::Action;

constexpr Duration leavers_awaited = std::chrono::seconds{1};

constexpr std::uint64_t letter_times_tags = first_tag(Fetcher::letter_times);

Error group_missing(const std::string& group) {
    return {ErrorCode::not_found, "group_missing", "there is no group " + group,
            "list the groups with starling group ls", Changed::no};
}

Error group_in_use(const std::string& group, std::size_t consumers) {
    return {ErrorCode::conflict, "group_in_use",
            "the group " + group + " still has " + std::to_string(consumers) +
                (consumers == 1 ? " consumer" : " consumers"),
            "stop its consumers, then remove it again", Changed::no};
}

// The record of the group after the change; nothing: it stays as it is.
std::optional<GroupRecord> changed_group(const GroupChange& change,
                                         const std::optional<GroupRecord>& group) {
    const std::uint64_t next = group ? group->reset + 1 : 1;
    if (!group || group->is_removed()) return GroupRecord{change.type, next, {}, {}};
    if (change.action == GroupAction::remove) return GroupRecord{"", next, {}, {}};
    if (change.action != GroupAction::reset) return std::nullopt;
    GroupRecord record = *group;
    record.reset = next;
    record.begin = {change.since_ms};
    if (record.keeps_from == 0) record.keeps_from = group->reset;
    return record;
}

std::deque<std::uint32_t> slots_changed_by(const GroupChange& change, const GroupRecord& group) {
    if (change.action == GroupAction::reset) return {};
    if (change.action != GroupAction::remove && change.action != GroupAction::requeue_all) {
        return {
            slot_for(group.subject_for(change.event.subject, change.spread, change.event.place))};
    }
    std::deque<std::uint32_t> all;
    for (std::uint32_t slot = 0; slot < group_slots; ++slot) all.push_back(slot);
    return all;
}

}  // namespace

void GroupChanges::begin(GroupChange change, BootTime now) {
    changes_.push_back({std::move(change), now + leavers_awaited});
}

void GroupChanges::on_tick(const Turn& turn) {
    for (auto change = changes_.begin(); change != changes_.end();) {
        if (change->is_writing || change->reading != 0 ||
            (!change->error && advance(*change, turn))) {
            ++change;
            continue;
        }
        if (change->error)
            turn.out.answer(change->call, Failed{*change->error});
        else
            turn.out.answer(change->call, Ok{GroupChanged{change->events}});
        change = changes_.erase(change);
    }
}

std::size_t GroupChanges::consumers_of(const GroupRecord& group, BootTime now) const {
    return static_cast<std::size_t>(std::ranges::count_if(group.members, [&](const auto& member) {
        return member.node == context_.self ? member.boot == context_.boot
                                            : !liveness_.is_gone(member, now);
    }));
}

bool GroupChanges::advance(Running& change, const Turn& turn) {
    const std::string key = group_key(change.group);
    const auto [group, version] = agreed_record<GroupRecord>(context_.store, key, turn.out);
    if (version == undecodable_version) {
        change.error = record_undecodable(key);
        return false;
    }
    if (!change.is_group_done) {
        const bool removes = change.action == GroupAction::remove;
        // Removing a mailbox would redeliver all its messages.
        const bool exists = group && !group->is_removed() && !(removes && is_mail(group->type));
        if (!exists && change.action != GroupAction::finish) {
            change.error = group_missing(change.group);
            return false;
        }
        if (const std::size_t count = removes ? consumers_of(*group, turn.now.boot_time) : 0;
            count > 0) {
            if (turn.now.boot_time < change.waits_until) return true;
            change.error = group_in_use(change.group, count);
            return false;
        }
        const bool skips_events = change.action == GroupAction::reset && change.since_ms != 0;
        if (skips_events && !prepare_reset(change, *group, turn.out)) return !change.error;
        const auto next = changed_group(change, group);
        change.slots = slots_changed_by(change, next ? *next : *group);
        if (next) {
            write(change, {key, value_of_record(*next), version});
            return true;
        }
        change.is_group_done = true;
    }
    for (; group && !change.slots.empty() && !change.error; change.slots.pop_front()) {
        auto next = slot_write(change, *group, turn.out);
        if (!next) continue;
        write(change, std::move(*next));
        return true;
    }
    return false;
}

bool GroupChanges::prepare_reset(Running& change, const GroupRecord& group, Effects& out) {
    if (!change.times) change.times.emplace(context_.store, change.group, group, out);
    if (const std::uint64_t tag = letter_times_tags | ++reads_; change.times->read_on(tag, out)) {
        change.reading = tag;
        return false;
    }
    const auto& times = change.times->found();
    for (; !times.empty() && change.dated < group_slots; ++change.dated, change.tries = 0) {
        const std::string key = slot_key(change.group, change.dated);
        const auto [slot, version] = agreed_record<SlotRecord>(context_.store, key, out);
        if (!slot) continue;
        const DeadLetters letters(context_.store, key, out, version);
        if (auto next = letters.date(*slot, times)) {
            write(change, std::move(*next));
            return false;
        }
        delete_unused_pages(letters, *slot, context_.calls);
    }
    return true;
}

bool GroupChanges::on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                              const Turn& turn) {
    const auto change = std::ranges::find(changes_, tag, &Running::reading);
    if (tag == 0 || change == changes_.end()) return false;
    change->reading = 0;
    change->times->on_fetched(records, turn.out);
    return true;
}

// Nothing: the slot stays as it is.
std::optional<GroupWrite> GroupChanges::slot_write(Running& change, const GroupRecord& group,
                                                   Effects& out) const {
    const std::string key = slot_key(change.group, change.slots.front());
    auto [stored, version] = context_.departed.slot(key, out);
    if (version == undecodable_version) {
        change.error = record_undecodable(key);
        return std::nullopt;
    }
    SlotRecord next = std::move(stored).value_or(SlotRecord());
    const bool is_stale = next.reset < group.reset;
    const bool had_dead = !next.dead.empty() || !next.pages.empty();
    const DeadLetters letters(context_.store, key, out, version);
    if (is_stale) letters.follow_reset(next, group);
    const Floor& place = change.event.place;
    if (change.action == GroupAction::remove) {
        if (!is_stale || !had_dead) return std::nullopt;
    } else if (change.action == GroupAction::requeue_all) {
        change.in_write = DeadLetters::requeue_all(next);
        if (change.in_write == 0) return std::nullopt;
    } else if (change.action == GroupAction::finish) {
        const std::uint64_t subject = group.subject_for(change.event.subject, change.spread, place);
        if (next.checkpoint.has(place, UINT64_MAX, subject)) return std::nullopt;
        next.checkpoint.finish(place, subject);
        change.in_write = 1;
    } else {
        change.in_write = 1;
        if (change.action == GroupAction::drop) next.note_discarded(change.published_ms);
        auto write = letters.settle(next, place, change.action == GroupAction::requeue);
        if (write) return write;
        change.error = Error{ErrorCode::not_found, "event_gone",
                             "the event is not a dead letter of the group " + change.group,
                             "list the dead letters with starling dead ls", Changed::no};
        return std::nullopt;
    }
    return GroupWrite{key, value_of_record(next), version};
}

void GroupChanges::write(Running& change, GroupWrite write) {
    change.is_writing = true;
    // Neither a page nor the times of dead letters are the change itself.
    const bool prepares =
        write.is_page || (!change.is_group_done && write.key != group_key(change.group));
    const auto then = [this, &change, prepares](const Result<Written>& written, const Turn& turn) {
        change.is_writing = false;
        if (written || written.error().changed == Changed::yes) {
            if (!prepares) on_written(change, turn.out);
        } else if (written.error().name != "conflict" || ++change.tries == attempts) {
            change.error = written.error();
        }
    };
    context_.calls.ask(group_write_ask(std::move(write), context_.gossip), then);
}

void GroupChanges::on_written(Running& change, Effects& out) {
    change.tries = 0;
    if (!std::exchange(change.is_group_done, true)) return;
    const std::string key = slot_key(change.group, change.slots.front());
    if (const auto record = agreed_record<SlotRecord>(context_.store, key, out).first) {
        delete_unused_pages({context_.store, key, out}, *record, context_.calls);
    }
    change.slots.pop_front();
    change.events += std::exchange(change.in_write, 0);
}

std::optional<BootTime> GroupChanges::next_deadline() const {
    std::optional<BootTime> next;
    for (const Running& change : changes_) {
        if (change.is_writing || change.reading != 0) continue;
        const bool waits = change.action == GroupAction::remove && !change.is_group_done;
        next = earlier(next, waits ? change.waits_until : BootTime{});
    }
    return next;
}

}  // namespace starling::node
