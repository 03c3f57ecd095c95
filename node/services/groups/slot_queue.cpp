#include "node/services/groups/slot_queue.hpp"

#include "base/mutant.hpp"

#include <algorithm>
#include <set>

namespace starling::node {
namespace {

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

}  // namespace

void SlotQueue::look(const QueuedEvent& event, bool is_done) {
    if (event.number < next_) return;
    if (!full_at_ && !is_done && events_.size() >= room) {
        full_at_ = events_.rbegin()->first;
        next_ = event.number;
    }
    if (full_at_ && STARLING_MUTANT(230, event.key > *full_at_, true)) return;
    if (!full_at_) next_ = event.number + 1;
    const Floor& place = event.key.place;
    Floor& seen = seen_.try_emplace({place.node, place.boot}, place).first->second;
    seen = std::max(seen, place);
    if (is_done) return;
    const auto [queued, is_new] = events_.try_emplace(event.key, event);
    if (!is_new) queued->second.number = event.number;  // it moved to the end of the log
}

std::optional<std::uint64_t> SlotQueue::left_out() {
    if (!full_at_ || events_.size() > room / 2) return std::nullopt;
    full_at_.reset();
    return next_;
}

// I4. An event that arrives late sorts before those that were handed out, and can push them out of
// the window, so this has to be known before any event is chosen.
std::set<std::uint64_t> SlotQueue::busy_subjects() const {
    std::set<std::uint64_t> subjects;
    for (const auto& [key, event] : events_) {
        if (STARLING_MUTANT(250, key > last_taken_, event.state == QueuedEvent::State::waits))
            break;
        if (event.state == QueuedEvent::State::in_hand || event.holds_subject) {
            subjects.insert(event.subject);
        }
    }
    return subjects;
}

std::vector<QueueKey> SlotQueue::take(std::size_t most, std::size_t beyond, BootTime now) {
    std::vector<QueueKey> taken;
    std::set<std::uint64_t> held_up = busy_subjects();
    std::size_t left = window - std::min(beyond, window - 1);  // I3
    for (auto& [key, event] : events_) {
        if (taken.size() == most || left-- == 0) break;
        if (event.state >= QueuedEvent::State::reported) continue;
        const bool waits = event.state == QueuedEvent::State::waits && event.not_before <= now;
        const bool is_held_up = held_up.contains(event.subject);
        if (STARLING_MUTANT(173, !waits || is_held_up, !waits)) {
            held_up.insert(event.subject);
            continue;
        }
        event.state = QueuedEvent::State::in_hand;
        last_taken_ = std::max(last_taken_, key);
        taken.push_back(key);
    }
    return taken;
}

void SlotQueue::mark(const QueueKey& key, QueuedEvent::State state) {
    const auto found = events_.find(key);
    if (found != events_.end()) found->second.state = state;
}

void SlotQueue::hold_subject(const QueueKey& key) {
    const auto found = events_.find(key);
    if (found != events_.end()) found->second.holds_subject = true;
}

void SlotQueue::put_back(const QueueKey& key, BootTime not_before) {
    const auto found = events_.find(key);
    if (found == events_.end()) return;
    found->second.state = QueuedEvent::State::waits;
    found->second.not_before = not_before;
    found->second.holds_subject = false;
    last_due_ = std::max(last_due_, not_before);
    ++found->second.attempts;
}

Checkpoint SlotQueue::after(const Checkpoint& before, bool may_pass) const {
    Checkpoint position{before.since_ms, before.floors, {}, {}};
    if (may_pass) {
        auto reached = seen_;
        std::set<Floor> unfinished;
        for (const auto& [key, event] : events_) {
            if (event.state == QueuedEvent::State::finished) continue;
            const Floor& place = key.place;  // the one before it
            Floor& floor = reached[{place.node, place.boot}];
            floor = std::min(floor, Floor{place.node, place.boot, place.counter - 1});
            unfinished.insert({place.node, place.boot, 0});
        }
        for (const auto& [origin, floor] : reached) raise_floor(position.floors, floor);
        position.floors = without_old_boots(position.floors, unfinished);
    }
    std::set<Floor> done(before.done.begin(), before.done.end());
    std::set<Floor> again(before.again.begin(), before.again.end());
    for (const auto& [key, event] : events_) {
        if (event.state != QueuedEvent::State::finished) continue;
        done.insert(key.place);
        again.erase(key.place);
    }
    position.again.assign(again.begin(), again.end());
    std::ranges::copy_if(done, std::back_inserter(position.done),
                         [&](const Floor& place) { return !position.is_below_floor(place); });
    return position;
}

const QueuedEvent* SlotQueue::find(const QueueKey& key) const {
    const auto found = events_.find(key);
    return found == events_.end() ? nullptr : &found->second;
}

std::optional<BootTime> SlotQueue::next_due(BootTime after) const {
    std::optional<BootTime> next;
    if (last_due_ <= after) return next;
    std::size_t seen = 0;
    for (const auto& [key, event] : events_) {
        if (seen++ == window) break;
        if (event.state != QueuedEvent::State::waits || event.not_before <= after) continue;
        next = earlier(next, event.not_before);
    }
    return next;
}

std::size_t SlotQueue::count(QueuedEvent::State state) const {
    return static_cast<std::size_t>(std::ranges::count_if(
        events_, [&](const auto& each) { return each.second.state == state; }));
}

}  // namespace starling::node
