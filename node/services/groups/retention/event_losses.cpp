#include "node/services/groups/retention/event_losses.hpp"

#include "base/mutant.hpp"
#include "base/stored.hpp"
#include "base/value_codec.hpp"
#include "crdt/twin_events.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"
#include "node/services/groups/mail/mail.hpp"

#include <algorithm>
#include <iterator>

namespace starling::node {
namespace {

constexpr std::size_t reported_max = 4 * EventLosses::per_slot;

bool is_same_origin(const Floor& one, const Floor& other) {
    return one.node == other.node && one.boot == other.boot;
}

bool is_same_series(const Loss& one, const Loss& other) {
    return one.slot == other.slot && one.type == other.type && is_same_origin(one.last, other.last);
}

// The counter up to which the checkpoint has every event of the origin of `last`.
std::uint64_t handled_up_to(const Checkpoint& checkpoint, const Floor& last) {
    std::uint64_t counter = checkpoint.is_below_floor(last) ? last.counter : 0;
    for (const Floor& floor : checkpoint.floors) {
        if (is_same_origin(floor, last)) counter = std::max(counter, floor.counter);
    }
    for (const SubjectPlace& from : checkpoint.held) {
        if (is_same_origin(from.place, last)) counter = std::min(counter, from.place.counter - 1);
    }
    return counter;
}

void absorb(Loss& into, const Loss& other) {
    into.events.add(other.events);
    if (!is_same_series(into, other)) return;
    into.first = std::min(into.first, other.first);
    into.last = std::max(into.last, other.last);
}

// I3. The oldest loss joins the next one of its series, or else the next one of its slot.
void merge_oldest(std::vector<Loss>& losses, std::uint32_t slot) {
    const auto oldest = std::ranges::find(losses, slot, &Loss::slot);
    auto next = std::find_if(oldest + 1, losses.end(),
                             [&](const Loss& each) { return is_same_series(each, *oldest); });
    if (next == losses.end()) next = std::ranges::find(oldest + 1, losses.end(), slot, &Loss::slot);
    absorb(*next, *oldest);
    losses.erase(oldest);
}

void append_loss(std::vector<Loss>& losses, const Loss& loss) {
    losses.push_back(loss);
    const auto in_slot = std::ranges::count(losses, loss.slot, &Loss::slot);
    if (static_cast<std::size_t>(in_slot) > EventLosses::per_slot) merge_oldest(losses, loss.slot);
}

// This node's own losses are of other events, unless they lie within the peer's range.
void inherit_series(std::vector<Loss>& own, std::span<const Loss> series) {
    Loss all = series.front();
    for (const Loss& loss : series.subspan(1)) absorb(all, loss);
    const auto is_included = [&](const Loss& loss) {
        return is_same_series(loss, all) && all.first <= loss.first && loss.last <= all.last;
    };
    std::uint64_t known = 0;
    for (const Loss& loss : own) known += is_included(loss) ? loss.events.count : 0;
    if (known >= all.events.count) return;
    std::erase_if(own, is_included);
    for (const Loss& loss : series) append_loss(own, loss);
}

}  // namespace

void LostEvents::add(const LostEvents& more) {
    from_ms = count == 0 ? more.from_ms : std::min(from_ms, more.from_ms);
    to_ms = std::max(to_ms, more.to_ms);
    count += more.count;
}

Value LostEvents::data() const {
    return Value::Map{{"count", static_cast<std::int64_t>(count)},
                      {"from_ms", static_cast<std::int64_t>(from_ms)},
                      {"to_ms", static_cast<std::int64_t>(to_ms)}};
}

EventFacts EventFacts::of(const crdt::StoredEvent& event) {
    const Value contents = detail::unpacked(event.contents);
    const std::uint64_t time_ms = event.time.ms();
    EventFacts facts{
        floor_at(event.dot), event.type, subject_of(contents), time_ms, {1, time_ms, time_ms}};
    facts.spread = crdt::spread_in(event.contents);
    if (!event.type.starts_with(gap_types)) return facts;
    const auto number = [&](std::string_view name) {
        const auto* given = contents["data"][name].as<std::int64_t>();
        return given == nullptr || *given < 0 ? 0 : static_cast<std::uint64_t>(*given);
    };
    if (number("count") > 0) facts.weight = {number("count"), number("from_ms"), number("to_ms")};
    return facts;
}

Loss Loss::of(const EventFacts& event, std::uint32_t slot) {
    return {slot, short_hash(view_of(event.type), 0), event.place.counter, event.place,
            event.weight};
}

std::uint64_t unsettled(const Loss& loss, const SlotRecord& slot, std::uint64_t reset) {
    if (slot.reset != reset) return loss.events.count;
    std::uint64_t settled = handled_up_to(slot.checkpoint, loss.last);
    for (const ReportedLoss& each : slot.reported) {
        if (each.type != loss.type || !is_same_origin(each.last, loss.last)) continue;
        settled = std::max(settled, each.last.counter);
    }
    if (settled >= loss.last.counter) return 0;
    // A gap event counts more events than it takes counters.
    const bool is_part =
        settled >= loss.first && loss.events.count <= loss.last.counter - loss.first + 1;
    return is_part ? std::min(loss.events.count, loss.last.counter - settled) : loss.events.count;
}

std::uint64_t report_losses(SlotRecord& next, const GroupPlace& place, std::span<const Loss> losses,
                            WallTime now) {
    LostEvents lost;
    std::vector<ReportedLoss> reported = next.reported;
    for (const Loss& loss : losses) {
        const std::uint64_t count = loss.slot == place.slot ? unsettled(loss, next, next.reset) : 0;
        if (count == 0) continue;
        lost.add({count, loss.events.from_ms, loss.events.to_ms});
        std::erase_if(reported, [&](const ReportedLoss& each) {
            return each.type == loss.type && is_same_origin(each.last, loss.last) &&
                   each.last < loss.last;
        });
        reported.push_back({loss.type, loss.last});
    }
    if (lost.count == 0) return 0;
    std::erase_if(reported, [&](const ReportedLoss& each) {
        return handled_up_to(next.checkpoint, each.last) >= each.last.counter;
    });
    while (reported.size() > reported_max) reported.erase(reported.begin());
    next.reported = std::move(reported);
    next.lost += lost.count;
    Hasher id("starling/v1/gap-id");
    id.add(std::string_view(place.group))
        .add(std::uint64_t{place.slot.value_or(0)})
        .add(next.next_output());
    const Value contents = Value::Map{{"id", id.finish().hex().substr(0, 32)},
                                      {"source", "/groups/" + place.group},
                                      {"data", lost.data()}};
    next.add_output(
        {gap_type(place.group), value_bytes(contents), std::string(mesh_agent), {}, wall_ms(now)});
    return lost.to_ms;
}

std::uint64_t count_of(std::span<const Loss> losses) {
    std::uint64_t count = 0;
    for (const Loss& loss : losses) count += loss.events.count;
    return count;
}

EventLosses::EventLosses(const RecordSource& records) {
    Decoder decoder;
    records.scan(Table::event_losses, [&](ByteView key, ByteView value) {
        groups_[std::string(key.begin(), key.end())] =
            loaded_record<OfGroup>(decoder, Table::event_losses, key, value);
    });
}

void EventLosses::collect(Groups& into, const std::string& group, std::uint64_t reset,
                          const Loss& loss) {
    OfGroup& own = into[group];
    own.reset = reset;
    const auto known = std::ranges::find_if(
        own.losses, [&](const Loss& each) { return is_same_series(each, loss); });
    if (known != own.losses.end()) return absorb(*known, loss);
    append_loss(own.losses, loss);
}

EventLosses::OfGroup& EventLosses::current(const std::string& group, std::uint64_t reset) {
    OfGroup& own = groups_[group];
    if (own.reset != reset) own = {reset, {}};
    return own;
}

void EventLosses::record(const Groups& deleted, Effects& out) {
    if (STARLING_MUTANT(497, false, true)) return;
    for (const auto& [group, added] : deleted) {
        OfGroup& own = current(group, added.reset);
        for (const Loss& loss : added.losses) append_loss(own.losses, loss);
        store(group, out);
        recorded_ += count_of(added.losses);
        out.trace(Event::events_lost, short_hash(view_of(group), 0), count_of(added.losses));
    }
}

void EventLosses::inherit(const std::string& group, const OfGroup& of_peer, Effects& out) {
    const auto known = groups_.find(group);
    if (of_peer.losses.empty() || (known != groups_.end() && known->second.reset > of_peer.reset))
        return;
    std::vector<Loss>& own = current(group, of_peer.reset).losses;
    for (std::vector<Loss> left = of_peer.losses; !left.empty();) {
        const Loss first = left.front();
        const auto is_alike = [&](const Loss& loss) { return is_same_series(loss, first); };
        std::vector<Loss> series;
        std::ranges::copy_if(left, std::back_inserter(series), is_alike);
        std::erase_if(left, is_alike);
        if (first.slot < group_slots) inherit_series(own, series);
    }
    store(group, out);
}

void EventLosses::settle(const std::string& group,
                         const std::function<bool(const Loss&, std::uint64_t)>& is_over,
                         Effects& out) {
    const auto found = groups_.find(group);
    if (found == groups_.end()) return;
    const std::uint64_t reset = found->second.reset;
    const auto has_ended = [&](const Loss& loss) { return is_over(loss, reset); };
    if (std::erase_if(found->second.losses, has_ended) > 0) store(group, out);
}

void EventLosses::store(const std::string& group, Effects& out) {
    const auto found = groups_.find(group);
    if (!found->second.losses.empty())
        return out.persist(Table::event_losses, view_of(group), found->second);
    out.erase(Table::event_losses, view_of(group));
    groups_.erase(found);
}

std::span<const Loss> EventLosses::of(std::string_view group, std::uint64_t reset) const {
    const auto found = groups_.find(group);
    if (found == groups_.end() || found->second.reset != reset) return {};
    return found->second.losses;
}

}  // namespace starling::node
