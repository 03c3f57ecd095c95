// Store: past origins (retirement.hpp) and tombstones (purge.hpp) go once every member has them.
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "crdt/store.hpp"

#include <algorithm>
#include <utility>

namespace starling::crdt {

void Store::collect_garbage(const Membership& all, std::span<const NodeId> links, Moment now,
                            Effects& out) {
    seal(out);
    if (origin_reused()) return;
    const bool purges = purge_.is_due(now.boot_time);
    if (purges && purge_.look(all, now.boot_time, out)) {
        open_batch({links, now, out});
        seal_open(out);  // without operations
        purge_.begin(now.boot_time);
    }
    if (purges && !retirement_.is_due(origins_, now.boot_time)) return;  // its period is longer
    auto ends = retirement_.look(origins_, all, now.boot_time, out);
    if (ends.empty()) return;
    open_batch({links, now, out});
    open_->retired = std::move(ends);
    seal_open(out);
}

// Such a write fails only if the origin is reused, and the node stops then.
void Store::forget_tombstones(const Step& step) {
    for (const SlotKey& slot : purge_.take_ripe(step.now.boot_time)) {
        const std::uint64_t serial = values_.tombstones().serial();
        join_key(slot.key, step.out);  // a snapshot may hold a concurrent write, or another delete
        std::vector<Dot> dots = purgeable_dots(slot.type, values_.find(slot));
        if (dots.empty() || serial != values_.tombstones().serial()) continue;
        static_cast<void>(write({Operation::forget(slot.key, slot.type, std::move(dots))}, {},
                                step.links, step.now, step.out));
    }
    seal(step.out);
}

// Whether this node has exactly these origins of a range, and nothing under way that would add to
// them.
bool Store::has_exactly(const Heads& message) const {
    if (!message.after || !message.through || !(*message.after < *message.through)) return false;
    const bool may_grow = std::ranges::any_of(waiting_.origins(), [&](const Origin& origin) {
        const Parcel* next = waiting_.front(origin);
        const bool follows =
            next != nullptr && next->batch.first <= origins_.counter_of(origin) + 1;
        return follows && *message.after < origin && origin <= *message.through;
    });
    if (may_grow || taken_.is_copying()) return false;
    auto entry = message.entries.begin();
    const auto& all = origins_.all();
    const auto end = all.upper_bound(*message.through);
    for (auto place = all.upper_bound(*message.after); place != end; ++place, ++entry) {
        const auto& [origin, head] = *place;
        if (entry == message.entries.end() || head.frozen) return false;
        const bool is_same = *entry == entry_of(origin, head);
        if (STARLING_MUTANT(136, !is_same, entry->origin != origin)) return false;
    }
    return entry == message.entries.end();
}

// The batch, which was applied, retires origins.  Whatever this node has of them is what all have,
// or it is another branch and stays here.
void Store::end_origins(const Batch& batch, Effects& out) {
    for (const Origin& stray : origins_.strays(batch)) {
        if (origins_.is_frozen(stray)) continue;
        out.trace(Event::origin_forked, stray.node.prefix(), origins_.counter_of(stray));
        freeze(stray, out);
    }
    const HeadEntry& last = batch.retired.back();
    retire(batch.origin, {last.origin.boot, last.counter}, out);
}

void Store::retire(const Origin& by, const Retired& last, Effects& out) {
    const std::vector<Dot> ends = origins_.retire(by, last, out);
    for (const Dot& end : ends) volumes_.end(end, out);
    // All that waits of them is known; nothing may wake it.
    for (const Origin& origin : waiting_.origins()) {
        if (origins_.is_retired(origin)) waiting_.drop(origin);
    }
    // Others have ended this very origin: its boot number was used before.
    if (by.node == own_.node && own_.boot <= last.boot) origin_reused_ = true;
    has_released_ = true;
    STARLING_PROBE(origins_retired);
    out.trace(Event::origins_retired, by.node.prefix(), last.boot.value, ends.size());
}

// What waited for an origin that retired, or forked as others retired it, goes on.
void Store::wake_released(const Step& step) {
    if (!std::exchange(has_released_, false)) return;
    for (const Origin& origin : waiting_.origins()) {
        if (origins_.is_retired(origin) || origins_.is_frozen(origin)) wake(origin, step);
    }
}

}  // namespace starling::crdt
