// Events that this node never got, because it caught up by a snapshot of the state: others may
// still have them (node/services/events/event_exchange.hpp).
//
//   snapshot moves the vector of an origin from here to there ──> a gap
//                                     somebody told all that he has of it ──> it is closed
//
//   record   the gap's first dot -> its last one
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/records.hpp"
#include "crdt/dot.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

namespace starling::crdt {

// Of one node, over some of its boots; both ends included.
struct EventGap {
    Dot first;
    Dot last;

    [[nodiscard]] bool has(const Dot& dot) const { return first <= dot && dot <= last; }
};

class EventGaps {
public:
    explicit EventGaps(const RecordSource& records);

    // Gaps that overlap become one, and only the dots of `gap` are closed: a gap may grow while
    // somebody answers for it.
    void add(const EventGap& gap, Effects& out);
    void close(const EventGap& gap, Effects& out);

    [[nodiscard]] bool has(const Dot& dot) const;

    // Whether some of them lies in this one.
    [[nodiscard]] bool touch(const EventGap& gap) const;

    [[nodiscard]] bool empty() const { return gaps_.empty(); }

    // In the order of their dots.
    [[nodiscard]] std::vector<EventGap> some(std::size_t most) const;

private:
    // Removes the gaps that touch this one, and gives the span of all.
    [[nodiscard]] EventGap take_touched(const EventGap& gap, Effects& out);
    void keep(const EventGap& gap, Effects& out);

    std::map<Dot, Dot> gaps_;  // none begins in another
};

}  // namespace starling::crdt
