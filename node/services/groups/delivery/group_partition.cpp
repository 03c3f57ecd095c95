#include "node/services/groups/delivery/group_partition.hpp"

#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "node/calls/groups.hpp"
#include "node/kit/clock_steps.hpp"
#include "node/services/groups/delivery/group_retries.hpp"
#include "node/services/groups/records/group_sets.hpp"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration gathers_for = std::chrono::milliseconds{250};
constexpr std::size_t backlog_min = 64;      // events that wait in a slot
constexpr std::uint64_t handled_beside = 4;  // batches that a dead owner is taken to have had
constexpr std::size_t tries_stored = 256;
constexpr std::size_t outputs_carried_max = 16;
constexpr std::size_t entry_overhead = 24;  // lengths and times of an output or a key
constexpr std::size_t slot_record_bytes = limits::value_bytes - 1024;

// Stores as much history as fits, that of crashes first. The owner's memory has all of it.
void store_tries(SlotRecord& record, const std::map<Floor, EventTries>& all) {
    std::vector<EventTries>& tries = record.tries;
    tries.clear();
    for (const auto& [place, each] : all) tries.push_back(each);
    std::ranges::stable_sort(tries, std::greater(), [](const EventTries& each) {
        return std::tuple(each.in_flight, each.crashes, each.failures);
    });
    tries.resize(std::min(tries.size(), tries_stored));
    while (!tries.empty() && encoded(record).size() > slot_record_bytes) {
        tries.resize(tries.size() / 2);
    }
}

std::size_t bytes_in(const std::vector<GroupOutput>& outputs) {
    std::size_t bytes = 0;
    for (const GroupOutput& each : outputs) {
        bytes += entry_overhead + each.type.size() + each.contents.size() + each.agent.size() +
                 each.trace.size();
    }
    return bytes;
}

}  // namespace

std::size_t Settled::bytes() const {
    std::size_t bytes = rejected ? keys.size() * (DeadEvent().bytes() + rejected->size()) : 0;
    for (const GroupSet& each : sets) bytes += entry_overhead + each.key.size() + each.value.size();
    return bytes + bytes_in(outputs);
}

void SettledTotals::add(const Settled& settled) {
    events += settled.keys.size();
    bytes += settled.bytes();
    is_awaited = is_awaited || settled.awaited_by || !settled.sets.empty();
}

void GroupPartition::settle(Settled settled, BootTime now) {
    for (const QueueKey& key : settled.keys) {
        queue.mark(key, QueuedEvent::State::reported);
        if (STARLING_MUTANT(224, !settled.sets.empty(), false)) queue.hold_subject(key);
    }
    if (done.empty()) gathers = now + gathers_for;
    totals.add(settled);
    done.push_back(std::move(settled));
}

void GroupPartition::await_last(CallId call) {
    done.back().awaited_by = call;
    totals.is_awaited = true;
}

void GroupPartition::recount() {
    totals = {};
    for (const Settled& each : done) totals.add(each);
}

void GroupPartition::add_twin(const Floor& first, const Floor& later) {
    std::set<Floor>& of_first = twins[first];
    std::set<Floor>& of_later = twins[later];
    of_later.insert(first);
    for (const Floor& other : of_first) {
        if (other == later) continue;
        of_later.insert(other);
        twins[other].insert(later);
    }
    of_first.insert(later);
}

void GroupPartition::skip_twins(std::vector<QueueKey>& batch, BootTime now) {
    if (twins.empty()) return;
    std::set<Floor> reported;
    const auto add = [&](const Settled& each) {
        for (const QueueKey& key : each.keys) reported.insert(key.place);
    };
    std::ranges::for_each(committing, add);
    std::ranges::for_each(done, add);
    std::set<Floor> kept;
    std::erase_if(batch, [&](const QueueKey& key) {
        const auto found = twins.find(key.place);
        if (found == twins.end() || record.checkpoint.is_again(key.place)) return false;
        const std::uint64_t subject = queue.find(key)->subject;
        const auto is_handled = [&](const Floor& twin) {
            return reported.contains(twin) || record.checkpoint.has(twin, UINT64_MAX, subject);
        };
        const auto is_kept = [&](const Floor& twin) { return kept.contains(twin); };
        if (std::ranges::any_of(found->second, is_handled)) {
            settle({.keys = {key}}, now);
        } else if (std::ranges::any_of(found->second, is_kept)) {
            queue.put_back(key, {});
        } else {
            kept.insert(key.place);
        }
        return !kept.contains(key.place);
    });
}

// An unfinished event may not be queued yet: it has moved behind its twin, or found no room.
void GroupPartition::forget_finished_twins() {
    if (twins.empty()) return;
    const std::set<Floor> queued = queue.places();
    std::erase_if(twins, [&](const auto& each) {
        return !queued.contains(each.first) && record.checkpoint.has(each.first, UINT64_MAX, 0);
    });
}

// I2. It does not gather while a report or a subject waits for the commit.
bool GroupPartition::is_gathering(BootTime now) const {
    if (done.empty() || has_news || now >= gathers || record.deaths > 0) return false;
    const auto& [events, bytes, is_awaited] = totals;
    if (is_awaited) return false;
    // The end of a backlog is gathered too, or it would take more commits than all the rest.
    const bool had_backlog = std::max<std::size_t>(events, record.gathered) >= backlog_min;
    return queue.size() >= events + (had_backlog ? 1 : backlog_min) &&
           events < SlotQueue::window / 2 && bytes < group_output_bytes / 2;
}

// Keys cannot be carried: every node applies those of each commit separately.
bool GroupPartition::can_carry() const {
    if (done.empty() || !record.sets.values.empty()) return false;
    return record.outputs.size() <= outputs_carried_max &&
           bytes_in(record.outputs) + done.front().bytes() <= group_output_bytes;
}

SlotRecord GroupPartition::commit(bool may_pass, WallTime now) {
    SlotRecord next = record;
    if (is_spread) {
        next.first_output = next.next_output();
        next.outputs.clear();
    }
    if (!done.empty()) next.gathered = 0;
    if (!done.empty() || has_survived) next.deaths = 0;
    std::vector<GroupSet>& sets = next.sets.values;
    sets.clear();
    for (std::size_t bytes = bytes_in(next.outputs); !done.empty(); done.pop_front()) {
        Settled& first = done.front();
        bytes += first.bytes();
        const bool fits =
            bytes <= group_output_bytes && sets.size() + first.sets.size() <= group_sets_max;
        if (!fits && !committing.empty()) break;
        sets.insert(sets.end(), first.sets.begin(), first.sets.end());
        next.gathered += first.keys.size();
        for (const QueueKey& event : first.keys) {
            if (first.rejected) {
                const QueuedEvent* dated = queue.find(event);
                const std::uint64_t time_ms = dated == nullptr ? 0 : dated->dated_ms;
                next.dead.push_back({event.place, *first.rejected, false, time_ms});
            }
            queue.mark(event, QueuedEvent::State::finished);
        }
        for (const GroupOutput& output : first.outputs) next.add_output(output);
        committing.push_back(std::move(first));
    }
    recount();
    if (!sets.empty()) {
        ++next.sets.commit;
        next.sets.agent = next.owner.agent;
        if (is_far_ahead(next.sets.time_ms, now)) next.sets.time_ms = 0;
        next.sets.time_ms = std::max(next.sets.time_ms, wall_ms(now));
    }
    next.checkpoint = queue.after(next.checkpoint, may_pass, !is_mailbox);
    next.repeated += std::exchange(repeated, 0);
    store_tries(next, queue.tries());
    has_news = false;
    return next;
}

SlotRecord GroupPartition::released() {
    SlotRecord next = record;
    next.repeated += std::exchange(repeated, 0);
    next.owner = {};
    store_tries(next, queue.tries());
    return next;
}

SlotRecord GroupPartition::taken(const GroupMember& owner, std::uint32_t batch,
                                 bool after_crash) const {
    SlotRecord next = record;
    next.owner = owner;
    if (record.owner.is_nobody()) return next;
    ++next.deaths;
    // One commit may have been in progress while the reports for the next one came in.
    const std::uint64_t uncommitted = handled_beside * batch + 2 * next.gathered;
    next.repeated += std::min<std::uint64_t>(uncommitted, queue.size());
    for (EventTries& tries : next.tries) {
        if (!tries.in_flight) continue;
        ++tries.attempts;
        if (after_crash) {
            // Only a takeover makes an owner store it. A message pays only for its own crashes.
            if (!is_mailbox) tries.crashes = std::max(tries.crashes, 1U);
            count_crash(tries, tries.is_alone);
        }
        tries.in_flight = tries.is_alone = false;
    }
    return next;
}

std::optional<SlotRecord> GroupPartition::tidied(const Checkpoint& known) {
    is_tidy = true;
    const std::set<Floor> queued = queue.places();
    const auto is_lost = [&](const Floor& place) {
        return known.is_below_floor(place) && !queued.contains(place);
    };
    std::erase_if(queue.tries(), [&](const auto& each) { return is_lost(each.first); });
    SlotRecord next = record;
    const std::size_t lost = std::erase_if(next.checkpoint.again, is_lost);
    next.dropped += lost;
    next.checkpoint = queue.after(next.checkpoint, true, !is_mailbox);
    const std::size_t listed = record.checkpoint.done.size();
    const bool is_shorter = listed >= SlotQueue::window / 2 && next.checkpoint.done.size() < listed;
    return lost > 0 || is_shorter ? std::optional(std::move(next)) : std::nullopt;
}

bool GroupPartition::answer_committing(const Turn& turn) {
    const auto is_left = [&](const QueueKey& event) { return queue.find(event) != nullptr; };
    for (Settled& each : committing) {
        if (std::ranges::any_of(each.keys, is_left)) return false;
        if (const auto call = std::exchange(each.awaited_by, std::nullopt)) {
            turn.out.answer(*call, Ok{WorkReported{true}});
        }
    }
    return !committing.empty();
}

// Reports that are not in the local replica were not committed, so they are queued again.
void GroupPartition::on_written() {
    is_writing = false;
    for (const Settled& each : committing) {
        for (const QueueKey& event : each.keys) queue.mark(event, QueuedEvent::State::reported);
    }
    done.insert(done.begin(), std::make_move_iterator(committing.begin()),
                std::make_move_iterator(committing.end()));
    committing.clear();
    recount();
}

// A commit may be agreed on although its write failed, or after it did.
void GroupPartition::forget_committed(const Turn& turn) {
    if (!queue.take_has_lost_any()) return;
    std::erase_if(done, [&](const Settled& each) {
        const auto is_left = [&](const QueueKey& event) { return queue.find(event); };
        if (STARLING_MUTANT(176, std::ranges::all_of(each.keys, is_left), true)) return false;
        for (const QueueKey& event : each.keys) queue.put_back(event, {});
        if (each.awaited_by) turn.out.answer(*each.awaited_by, Ok{WorkReported{true}});
        return true;
    });
    recount();
}

void GroupPartition::give_up(const Turn& turn) {
    std::ranges::move(committing, std::back_inserter(done));
    committing.clear();
    for (const Settled& each : done) {
        for (const QueueKey& event : each.keys) queue.put_back(event, {});
        if (each.awaited_by) turn.out.answer(*each.awaited_by, Ok{WorkReported{false}});
    }
    done.clear();
    recount();
}

}  // namespace starling::node
