#include "crdt/event_gaps.hpp"

#include "base/assert.hpp"
#include "base/stored.hpp"

#include <algorithm>
#include <iterator>

namespace starling::crdt {
namespace {

struct GapEnd {
    Dot last;

    void encode(Writer& out) const {
        out.list(3);
        write_origin(out, last.origin);
        out.uint(last.counter);
    }

    static bool decode(Reader& in, GapEnd& out) {
        out.last.origin = read_origin(in);
        out.last.counter = in.uint(counter_max);
        return in.ok();
    }
};

}  // namespace

EventGaps::EventGaps(const RecordSource& records) {
    Decoder decoder;
    records.scan(Table::event_gaps, [&](ByteView key, ByteView value) {
        const auto first = dot_of(key);
        const auto end = loaded_record<GapEnd>(decoder, Table::event_gaps, key, value);
        if (!first) throw UndecodableRecord(Table::event_gaps, key);
        gaps_.emplace(*first, end.last);
    });
}

void EventGaps::add(const EventGap& gap, Effects& out) {
    keep(take_touched(gap, out), out);
}

// No event has the counter 0 or the highest one: a rest may keep them.
void EventGaps::close(const EventGap& gap, Effects& out) {
    const EventGap all = take_touched(gap, out);
    const Dot before{gap.first.origin, std::max<std::uint64_t>(gap.first.counter, 1) - 1};
    const Dot behind{gap.last.origin, std::min(gap.last.counter + 1, counter_max)};
    if (all.first < gap.first) keep({all.first, before}, out);
    if (all.last > gap.last) keep({behind, all.last}, out);
}

EventGap EventGaps::take_touched(const EventGap& gap, Effects& out) {
    EventGap all = gap;
    while (touch(gap)) {
        const auto taken = gaps_.extract(std::prev(gaps_.upper_bound(gap.last)));
        all = {std::min(all.first, taken.key()), std::max(all.last, taken.mapped())};
        out.erase(Table::event_gaps, key_of(taken.key()));
    }
    return all;
}

void EventGaps::keep(const EventGap& gap, Effects& out) {
    gaps_.emplace(gap.first, gap.last);
    out.persist(Table::event_gaps, key_of(gap.first), GapEnd{gap.last});
}

bool EventGaps::has(const Dot& dot) const {
    const auto behind = gaps_.upper_bound(dot);
    if (behind == gaps_.begin()) return false;
    const auto& [first, last] = *std::prev(behind);
    return EventGap{first, last}.has(dot);
}

bool EventGaps::touch(const EventGap& gap) const {
    const auto behind = gaps_.upper_bound(gap.last);
    return behind != gaps_.begin() && std::prev(behind)->second >= gap.first;
}

std::vector<EventGap> EventGaps::some(std::size_t most) const {
    std::vector<EventGap> gaps;
    for (const auto& [first, last] : gaps_) {
        if (gaps.size() == most) break;
        gaps.push_back({first, last});
    }
    return gaps;
}

}  // namespace starling::crdt
