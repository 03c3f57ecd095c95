#include "node/services/groups/records/checkpoints.hpp"

#include "node/services/groups/records/departed_floors.hpp"

#include <algorithm>
#include <optional>
#include <set>

namespace starling::node {
namespace {

// A checkpoint lists this many single events before it holds the subjects that they have passed.
constexpr std::size_t done_few = 8;

// A checkpoint has floors for this many boots of a node, or for one if it has too many floors.
constexpr std::size_t boots_with_floors = 8;
constexpr std::size_t floors_crowded = 256;

void raise_floor(std::vector<Floor>& floors, const Floor& to) {
    auto first = std::ranges::lower_bound(floors, Floor{to.node, {}, 0});
    if (first == floors.end() || first->node != to.node) {
        first = floors.insert(first, {to.node, {}, 0});  // it covers no earlier boot
    }
    if (to.boot < first->boot) return;
    const auto own = std::lower_bound(first, floors.end(), Floor{to.node, to.boot, 0});
    if (own != floors.end() && own->node == to.node && own->boot == to.boot) {
        *own = std::max(*own, to);
    } else {
        floors.insert(own, to);
    }
}

// Dropping the first floor of a node makes the next one cover every boot before it, so it stays
// while one of those boots has an unfinished event.
std::vector<Floor> without_old_boots(const std::vector<Floor>& floors,
                                     const std::set<Floor>& unfinished) {
    const std::size_t most = floors.size() > floors_crowded ? 1 : boots_with_floors;
    std::vector<Floor> kept;
    for (std::size_t i = 0; i < floors.size(); ++i) {
        const std::uint64_t node = floors[i].node;
        const bool is_old = i + most < floors.size() && floors[i + most].node == node;
        const auto waiting = unfinished.lower_bound({node, {}, 0});
        const bool is_needed = is_old && waiting != unfinished.end() && waiting->node == node &&
                               waiting->boot < floors[i + 1].boot;
        if (!is_old || is_needed) kept.push_back(floors[i]);
    }
    return kept;
}

LastOfOrigins::key_type origin_at(const Floor& place) {
    return {place.node, place.boot};
}

// Stands for all events of one subject and origin.
SubjectPlace series_of(const SubjectPlace& event) {
    return {{event.place.node, event.place.boot, 0}, event.subject};
}

// The last event of each origin that is done above its floor; none if such events are few.
LastOfOrigins far_ahead(const Checkpoint& checkpoint) {
    LastOfOrigins last;
    std::size_t count = 0;
    for (const auto& [place, subject] : checkpoint.done) {
        if (checkpoint.is_below_floor(place)) continue;
        Floor& known = last.try_emplace(origin_at(place), place).first->second;
        known = std::max(known, place);
        ++count;
    }
    return count > done_few ? last : LastOfOrigins();
}

// Events below a floor are done, so a subject's first unfinished event must be above it.
std::optional<Floor> above_floor(const Checkpoint& checkpoint, const Floor& place) {
    if (checkpoint.is_departed(place)) return std::nullopt;
    if (!checkpoint.is_below_floor(place)) return place;
    const Floor& floor = *std::ranges::lower_bound(checkpoint.floors, place);
    if (floor.boot != place.boot) return std::nullopt;
    return Floor{place.node, place.boot, floor.counter + 1};
}

// A held subject advances to its first unfinished event, but not beyond what this node has seen.
void advance_held(std::vector<SubjectPlace>& held, const LastOfOrigins& seen,
                  const std::map<SubjectPlace, std::uint64_t>& first_unfinished) {
    for (SubjectPlace& from : held) {
        const auto last = seen.find(origin_at(from.place));
        if (last == seen.end()) continue;
        const std::uint64_t first =
            std::min(first_unfinished.at(series_of(from)), last->second.counter + 1);
        from.place.counter = std::max(from.place.counter, first);
    }
}

}  // namespace

void raise_floors(Checkpoint& checkpoint, const LastOfOrigins& seen,
                  const std::vector<SubjectPlace>& unfinished, std::size_t held_max) {
    const LastOfOrigins ahead = far_ahead(checkpoint);
    LastOfOrigins reached = seen;
    const auto stop_before = [&](const Floor& place) {
        const auto floor = reached.find(origin_at(place));
        if (floor == reached.end()) return;
        floor->second.counter = std::min(floor->second.counter, place.counter - 1);
    };
    std::set<Floor> origins;                      // with unfinished events
    std::map<SubjectPlace, std::uint64_t> known;  // by series: the first unfinished counter
    std::set<SubjectPlace> passed;                // unfinished, with later events done
    for (const SubjectPlace& from : checkpoint.held) known[series_of(from)] = UINT64_MAX;
    for (const SubjectPlace& event : unfinished) {
        origins.insert(series_of(event).place);
        if (const auto held = known.find(series_of(event)); held != known.end()) {
            held->second = std::min(held->second, event.place.counter);
        } else if (const auto place = above_floor(checkpoint, event.place)) {
            const auto last = ahead.find(origin_at(*place));
            if (last != ahead.end() && *place < last->second)
                passed.insert({*place, event.subject});
            else
                stop_before(*place);
        }
    }
    advance_held(checkpoint.held, seen, known);
    for (const SubjectPlace& event : passed) {
        if (known.contains(series_of(event))) continue;
        if (checkpoint.held.size() >= held_max) {
            stop_before(event.place);
            continue;
        }
        known[series_of(event)] = event.place.counter;
        checkpoint.held.push_back(event);
    }
    for (const auto& [origin, floor] : reached) {
        if (!checkpoint.is_departed(floor)) raise_floor(checkpoint.floors, floor);
    }
    std::erase_if(checkpoint.held,
                  [&](const SubjectPlace& from) { return !checkpoint.is_below_floor(from.place); });
    for (const SubjectPlace& from : checkpoint.held) origins.insert(series_of(from).place);
    checkpoint.floors = without_old_boots(checkpoint.floors, origins);
}

void pass_departed(Checkpoint& checkpoint, const DepartedFloors& departed, std::uint64_t pages,
                   const std::vector<SubjectPlace>& unfinished) {
    if (pages <= checkpoint.departed) return;
    for (const SubjectPlace& event : unfinished) {
        while (pages > checkpoint.departed && departed.covers(event.place, pages)) --pages;
    }
    if (pages == checkpoint.departed) return;
    checkpoint.departed = pages;
    checkpoint.departed_floors = &departed;
    // The floors of a node stay or go together, because its first one also covers earlier boots.
    std::set<std::uint64_t> staying;
    for (const SubjectPlace& event : unfinished) staying.insert(event.place.node);
    for (const Floor& floor : checkpoint.floors) {
        if (!checkpoint.is_departed(floor)) staying.insert(floor.node);
    }
    std::erase_if(checkpoint.floors,
                  [&](const Floor& floor) { return !staying.contains(floor.node); });
    std::erase_if(checkpoint.held,
                  [&](const SubjectPlace& from) { return !staying.contains(from.place.node); });
    drop_covered(checkpoint);
}

void drop_covered(Checkpoint& checkpoint) {
    std::vector<SubjectPlace>& done = checkpoint.done;
    std::erase_if(done, [&](const SubjectPlace& event) {
        const auto may_be_held = [&](const SubjectPlace& from) {
            return checkpoint.is_held(event.place, from.subject);
        };
        const bool is_held = event.subject == 0 ? std::ranges::any_of(checkpoint.held, may_be_held)
                                                : checkpoint.is_held(event.place, event.subject);
        return checkpoint.is_below_floor(event.place) && !is_held;
    });
    std::ranges::sort(done);
    done.erase(std::unique(done.begin(), done.end()), done.end());
}

}  // namespace starling::node
