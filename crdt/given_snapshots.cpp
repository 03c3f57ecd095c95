#include "crdt/given_snapshots.hpp"

#include "base/buggify.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"

#include <algorithm>
#include <utility>

namespace starling::crdt {
namespace {

constexpr std::size_t part_bytes = limits::snapshot_part_bytes;

std::size_t size_of(const Row& row) {
    return 96 + row.value.size() + row.author.agent.size() + row.author.reason.size() +
           row.author.trace.size();
}

}  // namespace

bool GivenSnapshots::Given::covers(const Dot& dot) const {
    return reach_of(moment, dot.origin) >= dot.counter;
}

void GivenSnapshots::on_wanted(const NodeId& from, const SnapshotWanted& wanted, Moment now,
                               Effects& out) {
    const auto place = given_.find(from);
    const bool is_running = place != given_.end() && place->second.number == wanted.number;
    // A taker repeats its request while the part is crossing a slow link.
    if (is_running) place->second.expires = now.boot_time + limits::snapshot_patience;
    if (wanted.part == 0) {
        Request& request = requests_[from];
        if (STARLING_MUTANT(153, wanted.number <= request.number, false)) return;  // I4
        request = {wanted.number, now.boot_time + limits::snapshot_patience};
        given_.erase(from);
        return;
    }
    if (!is_running || place->second.part != wanted.part) return;
    place->second.room = wanted.bytes == 0 ? part_bytes : std::min(wanted.bytes, part_bytes);
    send_part(from, now, out);
}

// I5.
std::optional<NodeId> GivenSnapshots::next_to_start() const {
    if (given_.size() >= limits::snapshots_given) return std::nullopt;
    std::optional<NodeId> next;
    BootTime earliest{};
    for (const auto& [taker, request] : requests_) {
        if (!request.waits_until || (next && earliest <= *request.waits_until)) continue;
        next = taker;
        earliest = *request.waits_until;
    }
    return next;
}

void GivenSnapshots::start_waiting(Moment now, Effects& out) {
    while (const auto taker = next_to_start()) {
        Request& request = requests_.at(*taker);
        const bool has_expired = request.waits_until <= now.boot_time;
        request.waits_until.reset();
        if (has_expired) continue;
        Given& given = given_[*taker];
        given.number = request.number;
        given.moment = origins_.all();
        given.next.emplace();
        send_part(*taker, now, out);
    }
}

void GivenSnapshots::send_part(const NodeId& taker, Moment now, Effects& out) {
    Given& given = given_.at(taker);
    given.expires = now.boot_time + limits::snapshot_patience;

    Snapshot part{given.number, given.part++, false, {}, {}};
    std::vector<Bytes> slots;
    Bytes ids;
    if (!given.heads_told) {
        given.add_heads(part);
    } else {
        given.read_on(values_);
        slots = given.take_slots();
        if (!given.next && given.ready.empty()) {
            // Ids need a part of their own, so with slots it only looks whether any follow.
            GivenIds::Cursor cursor = given.ids;
            ids = ids_.give(cursor, now.wall);
            part.is_last = ids.empty();
            if (slots.empty()) {
                given.ids = cursor;
                part.ids = ids;
            }
        }
    }
    part.slots.assign(slots.begin(), slots.end());
    out.send(taker, part);
    if (part.is_last) given_.erase(taker);
}

void GivenSnapshots::Given::add_heads(Snapshot& next_part) {
    const std::size_t most = STARLING_BUGGIFY(heads_in_small_frames) ? 1 : 1024;
    auto place = head_told ? moment.upper_bound(*head_told) : moment.begin();
    for (; place != moment.end() && next_part.heads.size() < most; ++place) {
        next_part.heads.push_back({place->first, place->second});
        head_told = place->first;
    }
    heads_told = place == moment.end();
}

void GivenSnapshots::Given::read_on(const Values& values) {
    const std::size_t most = STARLING_BUGGIFY(answers_in_small_frames) ? 1 : room;
    const auto is_full = [&] {
        return ready_bytes >= most || ready.size() >= limits::snapshot_part_items;
    };
    if (!next || is_full()) return;
    const SlotKey first = *std::exchange(next, std::nullopt);
    const auto pass = [&](const SlotKey& key, const Slot* present) {
        read(key, present);
        if (is_full()) next = behind(key);
        return !next;
    };
    // Slots of which nothing is there any more, up to `end`; nothing: all.
    const auto pass_gone = [&](const SlotKey* end) {
        while (!next && !gone.empty() && (end == nullptr || gone.begin()->first < *end)) {
            pass(SlotKey(gone.begin()->first), nullptr);
        }
        return !next;
    };
    values.each_from(first, [&](const SlotKey& key, const Slot& present) {
        return pass_gone(&key) && pass(key, &present);
    });
    pass_gone(nullptr);
}

// I1.
void GivenSnapshots::Given::read(const SlotKey& key, const Slot* present) {
    Slot rows;
    if (present != nullptr) {
        std::ranges::copy_if(*present, std::back_inserter(rows), [&](const Row& row) {
            return STARLING_MUTANT(111, covers(row.dot), true);
        });
    }
    if (const auto aside = gone.find(key); aside != gone.end()) {
        rows.insert(rows.end(), aside->second.begin(), aside->second.end());
        std::ranges::sort(rows, {}, [](const Row& row) { return row.dot.origin; });
        gone.erase(aside);
    }
    if (!rows.empty()) encode(key, std::move(rows));
}

// In several pieces if it is large.
void GivenSnapshots::Given::encode(const SlotKey& key, Slot rows) {
    SnapshotSlot piece{key, {}, true};
    const auto add = [&] {
        ready.push_back(encoded(piece));
        ready_bytes += ready.back().size();
        piece.rows.clear();
    };
    std::size_t size = 0;
    for (Row& row : rows) {
        size += size_of(row);
        piece.rows.push_back(std::move(row));
        if (size < part_bytes / 2) continue;
        add();
        size = 0;
    }
    piece.goes_on = false;
    add();
}

std::vector<Bytes> GivenSnapshots::Given::take_slots() {
    std::vector<Bytes> slots;
    std::size_t bytes = 0;
    while (!ready.empty() && (slots.empty() || bytes + ready.front().size() <= room)) {
        bytes += ready.front().size();
        slots.push_back(std::move(ready.front()));
        ready.pop_front();
    }
    ready_bytes -= bytes;
    return slots;
}

void GivenSnapshots::on_row_gone(const SlotKey& key, const Row& row) {
    for (auto& [taker, given] : given_) {
        const bool is_told = !given.next || key < *given.next;
        if (STARLING_MUTANT(110, is_told, true) || !given.covers(row.dot)) continue;
        STARLING_PROBE(snapshot_row_kept);
        given.gone[key].push_back(row);  // I2
    }
}

void GivenSnapshots::on_tick(BootTime now) {
    std::erase_if(given_, [&](const auto& each) { return now >= each.second.expires; });
}

std::optional<BootTime> GivenSnapshots::next_deadline() const {
    std::optional<BootTime> next;
    for (const auto& [taker, given] : given_) next = earlier(next, given.expires);
    return next;
}

}  // namespace starling::crdt
