// The checkpoints of a slot's queue. Their cost follows the taken events, and not the backlog.
#include "node/services/groups/delivery/slot_queue.hpp"
#include "node/services/groups/records/checkpoints.hpp"

#include <algorithm>

namespace starling::node {
namespace {

// Tells when the unfinished events of an origin, in ascending order, have shown all that decides
// its floor and its held subjects.
class OriginWalk {
public:
    OriginWalk(const Checkpoint& checkpoint, const Floor& first) : checkpoint_(checkpoint) {
        const auto is_ours = [&](const Floor& place) {
            return place.node == first.node && place.boot == first.boot;
        };
        for (const auto& [place, subject] : checkpoint.done) {
            if (is_ours(place)) last_done_ = std::max(last_done_, place.counter);
        }
        for (const auto& [place, subject] : checkpoint.held) {
            if (is_ours(place)) held_.insert(subject);
        }
        unseen_ = held_;
    }

    void pass(const SubjectPlace& event) {
        unseen_.erase(event.subject);
        if (has_stop_ || event.place.counter <= last_done_) return;
        has_stop_ = !held_.contains(event.subject) && !checkpoint_.is_below_floor(event.place);
    }

    [[nodiscard]] bool is_over() const { return has_stop_ && unseen_.empty(); }

private:
    const Checkpoint& checkpoint_;
    std::uint64_t last_done_ = 0;
    std::set<std::uint64_t> held_;    // subjects
    std::set<std::uint64_t> unseen_;  // of those
    bool has_stop_ = false;
};

}  // namespace

SlotQueue::Places::const_iterator SlotQueue::next_origin(const Floor& place) const {
    return places_.upper_bound({{UINT64_MAX}, {place.node, place.boot, UINT64_MAX}});
}

std::vector<QueueKey> SlotQueue::named_by(const Checkpoint& checkpoint) const {
    std::vector<QueueKey> named;
    for (auto each = places_.begin(); each != places_.end();) {
        if (checkpoint.is_below_floor(each->place))
            named.push_back(*each++);
        else
            each = next_origin(each->place);
    }
    for (const auto& [place, subject] : checkpoint.done) {
        auto each = places_.lower_bound({{}, place});
        for (; each != places_.end() && each->place == place; ++each) named.push_back(*each);
    }
    return named;
}

// Requeued events need no floor to wait for them, because the checkpoint lists them. A floor stops
// at the first event beyond all that are done, so later ones matter only to a held subject.
std::vector<SubjectPlace> SlotQueue::unfinished(const Checkpoint& checkpoint, Extent extent) const {
    const std::set<Floor> again(checkpoint.again.begin(), checkpoint.again.end());
    std::vector<SubjectPlace> open;
    for (auto each = places_.begin(); each != places_.end();) {
        const auto end = next_origin(each->place);
        OriginWalk walk(checkpoint, each->place);
        for (; each != end && (extent == Extent::all || !walk.is_over()); ++each) {
            const QueuedEvent& event = events_.at(*each);
            if (event.state == QueuedEvent::State::finished || again.contains(each->place))
                continue;
            open.push_back({each->place, event.subject});
            walk.pass(open.back());
        }
        each = end;
    }
    for (const auto& [subject, parked] : parked_) {
        for (const auto& [origin, counter] : parked.unread) {
            open.push_back({{origin.first, origin.second, counter}, subject});
        }
    }
    return open;
}

Checkpoint SlotQueue::after(const Checkpoint& before, bool may_pass, bool may_hold) const {
    Checkpoint next = before;
    std::size_t left = taken_;  // these are near the front of a backlog
    for (const auto& [key, event] : events_) {
        if (left == 0) break;
        if (event.state != QueuedEvent::State::waits) --left;
        if (event.state == QueuedEvent::State::finished) next.finish(key.place, event.subject);
    }
    if (may_pass)
        raise_floors(next, seen_, unfinished(next, Extent::near_floors), may_hold ? held_max : 0);
    drop_covered(next);
    return next;
}

void SlotQueue::pass_departed(Checkpoint& next, const DepartedFloors& departed,
                              std::uint64_t pages) {
    if (pages > next.departed && is_complete())
        node::pass_departed(next, departed, pages, unfinished(next, Extent::all));
    std::erase_if(seen_, [&](const auto& each) { return next.is_departed(each.second); });
}

}  // namespace starling::node
