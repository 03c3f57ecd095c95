// Store: events, which are told and never become values.
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "crdt/store.hpp"
#include "crdt/twin_events.hpp"

#include <algorithm>
#include <set>
#include <vector>

namespace starling::crdt {
namespace {

// Up to which boot this node's origins are retired.
Boot retired_up_to(const HeadMap& heads, const NodeId& node) {
    Boot last;
    const auto end = heads.end();
    for (auto head = heads.lower_bound({node, Boot{}}); head != end && head->first.node == node;
         ++head) {
        last = std::max(last, head->second.retired.boot);
    }
    return last;
}

// Retired origins have no heads there: what is missing of them lies between those that are here.
std::vector<EventGap> retired_gaps(const HeadMap& here, const HeadMap& there) {
    std::vector<EventGap> gaps;
    std::set<NodeId> nodes;
    for (const auto& [origin, unused] : there) {
        if (!nodes.insert(origin.node).second) continue;
        const Boot last = retired_up_to(there, origin.node);
        const Boot known = retired_up_to(here, origin.node);
        if (last <= known) continue;
        Dot from{{origin.node, known}, counter_max};
        for (auto head = here.upper_bound(from.origin);
             head != here.end() && head->first <= Origin{origin.node, last}; ++head) {
            gaps.push_back({from, {head->first, 0}});
            from = {head->first, head->second.counter + 1};
        }
        gaps.push_back({from, {{origin.node, last}, counter_max}});
    }
    return gaps;
}

}  // namespace

// What its node wrote last, in earlier boots too.
HybridTime Store::latest_of(const Origin& origin) const {
    HybridTime latest;
    const HeadMap& heads = origins_.all();
    const auto end = heads.upper_bound(origin);
    for (auto head = heads.lower_bound({origin.node, Boot{}}); head != end; ++head) {
        latest = std::max(latest, head->second.time);
    }
    return latest;
}

// Two nodes that had not met took the same event under one id: it happened once.
std::optional<Dot> Store::first_publication(const Section& section, HybridTime time) const {
    if (section.idempotency_key.empty()) return std::nullopt;
    const auto is_event = [](const Operation& operation) { return operation.type == Type::event; };
    if (std::ranges::none_of(section.operations, is_event)) return std::nullopt;
    const auto write = IdentifiedWrite::of(section.idempotency_key, section.operations);
    const auto first = given_ids_.first_twin(write, time.ms());
    if (!first) return std::nullopt;
    STARLING_PROBE(event_of_two_nodes);
    return STARLING_MUTANT(171, true, false) ? std::optional(first->version) : std::nullopt;
}

// The state of another node comes here, and not the batches that made it.
void Store::note_gaps(const HeadMap& theirs, Effects& out) {
    std::vector<EventGap> gaps = retired_gaps(origins_.all(), theirs);
    for (const auto& [origin, head] : theirs) {
        const std::uint64_t here = origins_.counter_of(origin);
        if (origins_.is_retired(origin) || origins_.is_frozen(origin)) continue;
        if (head.counter > here) gaps.push_back({{origin, here + 1}, {origin, head.counter}});
    }
    if (gaps.empty()) return;
    for (const EventGap& gap : gaps) event_gaps_.add(gap, out);
    STARLING_PROBE(events_missed);
    out.trace(Event::events_missed, gaps.size());
}

bool Store::take_missed(const StoredEvent& event, Moment now, Effects& out) {
    if (!event_gaps_.has(event.dot)) return false;
    if (event.dot.origin.boot == stream_boot) {
        const bool is_new = event.dot.counter > event_streams_.last_of(event.dot.origin);
        if (is_new) take_output(event, out);
        return is_new;
    }
    // The giver's first twin need not be the first one here.
    const auto twin = twin_in(event);
    std::optional kept(twin ? twin->event : event);
    const Section section = kept->section();
    if (const auto first = first_publication(section, event.time))
        kept = hidden_twin(std::move(*kept), {}, *first);
    if (kept) events_.add_late(*kept, out);
    given_ids_.note(section, event.dot, now.wall, out, event.time.ms());
    events_.keep_end(out);
    return true;
}

void Store::take_output(const StoredEvent& event, Effects& out) {
    event_streams_.move(event.dot, out);
    events_.add(event, out);
    events_.keep_end(out);
}

void Store::drop_oldest_events(const TypeNumbers& last, std::span<const StoredEvent> kept,
                               Effects& out) {
    for (const StoredEvent& event : kept) events_.add_late(event, out);
    events_.drop_oldest(last, out);
    events_.keep_end(out);
}

bool Store::has_passed(const EventGap& gap) const {
    if (gap.last.origin.boot == stream_boot) {
        return event_streams_.last_of(gap.last.origin) >= gap.last.counter;
    }
    return origins_.covers(gap.last);
}

}  // namespace starling::crdt
