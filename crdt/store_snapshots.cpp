// Store: its log stays within a budget, and whoever is behind the log gets the state itself.
#include "base/buggify.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "crdt/store.hpp"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

namespace starling::crdt {
namespace {

std::uint64_t ms_of(Duration time) {
    return static_cast<std::uint64_t>(
        std::chrono::duration_cast<std::chrono::milliseconds>(time).count());
}

}  // namespace

void Store::keep_to_budget(Moment now, Effects& out) {
    const std::uint64_t now_ms = wall_ms(now.wall);
    const auto is_older = [&](std::uint64_t since_ms, Duration age) {
        return log_age_ > Duration{} && since_ms > 0 && now_ms > since_ms + ms_of(age);
    };
    const std::uint64_t current = volumes_.current_bytes(origins_);
    const bool is_full = current > log_limit_ / limits::log_volumes;
    const bool is_old = is_older(volumes_.began_ms(), log_age_ / limits::log_volumes);
    if (is_full || (is_old && current > 0)) volumes_.close(origins_, now_ms, out);

    // Whoever takes a snapshot needs what came since: a quarter more waits for it.
    const std::uint64_t most = given_.empty() ? log_limit_ : log_limit_ + log_limit_ / 4;
    while (volumes_.oldest() != volumes_.current()) {
        if (log_bytes() <= most && !is_older(volumes_.oldest_closed_ms(), log_age_)) return;
        out.trace(Event::volume_dropped, volumes_.oldest(), log_bytes());
        // One that an earlier version filled may have more than the whole budget.
        const std::uint64_t excess = log_bytes() > most ? log_bytes() - most : 0;
        const bool is_huge = volumes_.oldest_bytes(origins_) > excess + log_limit_ / 4;
        if (is_huge && excess > 0) {
            volumes_.thin_oldest(excess + log_limit_ / limits::log_volumes, origins_, out);
        } else {
            volumes_.drop_oldest(origins_, out);
        }
    }
}

void Store::on_log_gone(const NodeId& from, const LogGone& message, Moment now, Effects& out) {
    const bool is_asked = pulls_.wants(message.origin) && !origins_.is_frozen(message.origin) &&
                          !origins_.is_retired(message.origin);
    if (!is_asked) return;
    if (!taken_.is_copying() && !taken_.is_joining()) taken_.begin(from, now, out);
    pulls_.parked(message.origin);
    ask_on(now, out);
}

void Store::on_snapshot_wanted(const NodeId& from, const SnapshotWanted& message, Moment now,
                               Effects& out) {
    seal(out);
    if (message.part == 0 && taken_.staged() <= limits::slots_joined_per_turn) join_some(out);
    given_.on_wanted(from, message, now, out);
    if (can_start_snapshot()) given_.start_waiting(now, out);
}

// Rows and vector must go together, so requests wait while a snapshot is being joined.
bool Store::can_start_snapshot() const {
    return !STARLING_MUTANT(234, taken_.is_joining(), false) && given_.can_start();
}

bool Store::on_snapshot(const NodeId& from, const Snapshot& message, std::span<const NodeId> links,
                        Moment now, Effects& out) {
    seal(out);
    const std::size_t records = out.stored().size();
    const auto verdict = taken_.on_part(from, message, values_, now, out);
    if (verdict != TakenSnapshot::Part::refused) given_ids_.take(message.ids, now.wall, out);
    if (verdict == TakenSnapshot::Part::last) take_over({links, now, out});
    pace_.add(out, records);
    if (pace_.has_room()) taken_.ask_on(now.boot_time, out);
    return verdict != TakenSnapshot::Part::refused;
}

// The vector moves; rows follow, each before it is used.
void Store::take_over(const Step& step) {
    if (commits_.applied) before_snapshot_ = commits_.applied(step.out);
    const HeadMap heads = taken_.begin_joining(origins_.all(), step.out);
    note_gaps(heads, step.out);
    std::vector<Origin> moved;
    for (const auto& [origin, head] : heads) {
        if (origins_.is_retired(origin)) continue;
        if (head.frozen && !origins_.is_frozen(origin)) {
            freeze(origin, step.out);
            moved.push_back(origin);
        }
        if (origins_.is_frozen(origin)) continue;  // each keeps the branch that it has
        if (head.counter <= origins_.counter_of(origin)) continue;
        if (origin == own_) origin_reused_ = true;  // we did not write that
        if (clock_.observe(head.time, step.now.wall) == Observed::too_far_ahead) {
            step.out.trace(Event::clock_ahead, origin.node.prefix(),
                           head.time.ms() - wall_ms(step.now.wall));
        }
        origins_.jump(origin, head, step.out);
        pulls_.moved(origin, head.counter);
        moved.push_back(origin);
    }
    for (const auto& [origin, head] : heads) {
        const Head* here = origins_.find(origin);
        if (here == nullptr || here->retired >= head.retired) continue;
        STARLING_PROBE(retired_with_snapshot);
        retire(origin, head.retired, step.out);
    }
    for (const Origin& origin : moved) wake(origin, step);
    wake_released(step);
}

std::size_t Store::join(const SlotKey& key, Effects& out) {
    STARLING_PROBE(snapshot_joined);
    const Slot here = values_.slot(key);
    Slot next = taken_.join(key, here, out);
    if (key.type == Type::lww) {
        twins_.remove_from(next, here, key.key, [&](const Ancestry& commit) {
            return before_snapshot_ && before_snapshot_(commit, out);
        });
    }
    const std::size_t bytes = bytes_of_slot(key, here) + bytes_of_slot(key, next);
    if (key.type == Type::counter ? here == next : has_same_rows(here, next)) return bytes;
    const auto newest = std::ranges::max_element(next, {}, &Row::time);
    const bool is_empty = newest == next.end();
    const Stamp stamp{is_empty ? HybridTime{} : newest->time,
                      std::make_shared<const Author>(is_empty ? Author{} : newest->author),
                      Cause::remote};
    const std::size_t before = changes_.size();
    values_.replace(key, std::move(next), stamp, out, changes_);
    if (changes_.size() > before) changes_.back().ends_batch = true;
    return bytes;
}

void Store::join_key(std::string_view key, Effects& out) {
    if (!taken_.is_joining()) return;
    const SlotKey first{std::string(key), Type::any, {}};
    while (const auto staged = taken_.first_from(first)) {
        if (staged->key != key) return;
        STARLING_PROBE(joined_before_use);
        join(*staged, out);
    }
}

void Store::join_some(Effects& out) {
    const std::size_t records = out.stored().size();
    std::size_t bytes = 0;
    for (std::size_t i = 0; i < limits::slots_joined_per_turn; ++i) {
        const auto staged = taken_.next_to_join();
        if (!staged || bytes >= limits::bytes_joined_per_turn) break;
        bytes += join(*staged, out);
    }
    pace_.add(out, records);
}

std::vector<View> Store::read(std::string_view key, Effects& out, std::uint64_t now_ms) {
    join_key(key, out);
    return values_.read(key, now_ms);
}

std::vector<View> Store::list(std::string_view prefix, std::string_view after, std::size_t max,
                              Effects& out, std::uint64_t now_ms) {
    const std::string above = std::string(after) + '\0';
    const std::string_view start =
        after.empty() ? prefix : std::max<std::string_view>(prefix, above);
    const SlotKey first{std::string(start), Type::any, {}};
    while (true) {
        std::vector<View> views = values_.list(prefix, after, max, now_ms);
        // Staged slots that the page would show, or that would make room in it.
        const auto is_shown = [&](const std::optional<SlotKey>& staged) {
            return staged && staged->key.starts_with(prefix) &&
                   (views.size() < max || staged->key <= views.back().key);
        };
        if (!is_shown(taken_.first_from(first))) return views;
        for (std::size_t i = 0; i < max && is_shown(taken_.first_from(first)); ++i) {
            join(*taken_.first_from(first), out);
        }
    }
}

std::vector<View> Store::list_back(std::string_view prefix, std::string_view before,
                                   std::size_t max, Effects& out, std::uint64_t now_ms) {
    const Bytes end = listing_end(prefix, before);
    while (true) {
        std::vector<View> views = values_.list_back(prefix, before, max, now_ms);
        const auto is_shown = [&](const std::optional<SlotKey>& staged) {
            return staged && staged->key.starts_with(prefix) &&
                   (views.size() < max || staged->key >= views.back().key);
        };
        if (max == 0 || !is_shown(taken_.last_below(end))) return views;
        for (std::size_t i = 0; i < max && is_shown(taken_.last_below(end)); ++i) {
            join(*taken_.last_below(end), out);
        }
    }
}

}  // namespace starling::crdt
