#include "node/services/state/history_service.hpp"

#include "base/blob_ref.hpp"
#include "base/fetch_tags.hpp"
#include "base/limits.hpp"
#include "crdt/store.hpp"
#include "node/kit/key_records.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/service_type.hpp"
#include "node/services/state/state_values.hpp"
#include "quorum/record.hpp"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

namespace starling::node {
namespace {

// The rest of a tag is a number, and a slot.
constexpr std::uint64_t tag_base = first_tag(Fetcher::history);
constexpr unsigned slot_bits = 11;
constexpr std::uint64_t slot_mask = (1U << slot_bits) - 1;
constexpr std::uint64_t index_number = 0;                     // of whoever makes the index
constexpr std::uint64_t gap_slot = HistoryService::page_max;  // the lower ones are of a page
constexpr std::uint64_t run_slot = gap_slot + 1;
constexpr std::uint64_t volume_slots = run_slot + 1;  // from this slot on
constexpr std::uint64_t volumes_max = 221;
static_assert(volume_slots + volumes_max <= slot_mask);

// A page also needs the other records of the batches in which it begins and ends.
constexpr std::size_t places_beside_page = 2 * limits::operations_per_batch;

// One fetch of the stored index must bring all records for a page, and they grow with the key.
constexpr std::size_t page_max_for(std::size_t key_bytes) {
    const std::size_t record = std::min(key_bytes, limits::key_bytes) + crdt::dot_key_bytes + 32;
    return std::min(HistoryService::page_max, limits::fetch_bytes / record - places_beside_page);
}

static_assert(page_max_for(limits::key_bytes) >= HistoryService::page_min &&
              page_max_for(limits::key_bytes) < HistoryService::page_max);

std::uint64_t tag_of(std::uint64_t number, std::uint64_t slot) {
    return tag_base | number << slot_bits | slot;
}

// No key is empty: this record stands before all others and says that none is missing.
const Bytes whole_mark{0};
const Bytes before_all{0};

void fetch_batches(const Bytes& first, const Turn& turn) {
    const Bytes last(crdt::dot_key_bytes, 0xff);
    turn.out.fetch(tag_of(index_number, 0), Table::batches, first, last);
}

void fetch_batch_range(std::uint64_t tag, const crdt::BatchRange& range, const Turn& turn) {
    turn.out.fetch(tag, Table::batches, crdt::key_of(range.first), crdt::key_of(range.last));
}

WriteAction action_of(crdt::Verb verb) {
    switch (verb) {
        case crdt::Verb::assign:
        case crdt::Verb::tell:
            return WriteAction::put;
        case crdt::Verb::increment:
            return WriteAction::add;
        case crdt::Verb::insert:
            return WriteAction::insert;
        case crdt::Verb::erase:
            return WriteAction::remove;
        case crdt::Verb::clear:
        case crdt::Verb::forget:
            return WriteAction::erase;
        case crdt::Verb::publish:
            return WriteAction::publish;
    }
    return WriteAction::put;
}

PastChange change_of(const crdt::Batch& batch, const crdt::Section& section,
                     const crdt::Operation& operation, const crdt::Place& place, WallTime now) {
    PastChange change;
    change.action = action_of(operation.verb);
    change.type = key_type_of(operation.type);
    if (!operation.value.empty() && operation.verb != crdt::Verb::clear)
        change.value = detail::unpacked(operation.value);
    change.amount = operation.amount;
    change.expires_ms = operation.expires_ms;
    change.expired = operation.is_expiry;
    change.version = version_text(place.dot);
    change.written_ms = batch.time.ms();
    if (operation.type == crdt::Type::agreed) {
        if (const auto record = quorum::Record::from(operation.value)) {
            change.act = quorum::name_of(record->step);
            if (record->trace != section.trace) {  // a recovery has spread the write again
                change.written_ms = shown_trace(section.trace, change.written_ms).written_ms;
            }
        }
        const bool removes = operation.value.empty() && !operation.piece;
        if (removes || operation.is_expiry) change.action = WriteAction::erase;
        change.sequence = place.dot.counter;
        change.version = std::to_string(std::exchange(change.amount, 0));
    }
    change.node = batch.origin.node.hex();
    change.agent = section.agent;
    change.reason = section.reason;
    change.trace = shown_trace(section.trace, 0).trace;
    change.age = age_of(HybridTime::of(change.written_ms, 0), now);
    return change;
}

// About what the change takes in an answer, without its value.
std::size_t bytes_beside_value(const PastChange& change) {
    constexpr std::size_t numbers = 64;
    return numbers + change.version.size() + change.node.size() + change.agent.size() +
           change.reason.size() + change.trace.size() + change.act.size();
}

bool is_same_batch(const crdt::Place& a, const crdt::Place& b) {
    return a.dot.origin == b.dot.origin && a.batch == b.batch;
}

// A cursor is the place of a change. After this mark it names the version of a strict key.
constexpr char history_version_mark = '-';

bool is_copy_of(const PastChange& change, std::string_view version) {
    return change.type == KeyType::strict && change.version == version;
}

}  // namespace

HistoryService::HistoryService(const Cores& cores)
    : store_(cores.store),
      has_large_log_(cores.setup.history_bytes > limits::log_bytes),
      index_(cores.records.read(Table::history, whole_mark) ? Index::whole : Index::missing) {}

void HistoryService::on(CallId call, const HistoryAsk& ask, const Turn& turn) {
    waiting_.push_back({call, ask, passes_begun_ + 1});
    begin_next(turn);
}

void HistoryService::on_call_ended(CallId call) {
    std::erase_if(waiting_, [&](const Waiting& each) { return each.call == call; });
    std::erase_if(reading_, [&](const auto& each) { return each.second.call == call; });
}

void HistoryService::on_tick(const Turn& turn) {
    if (index_ == Index::abandoned) return;
    if (!has_large_log_) {
        if (index_ == Index::whole) turn.out.erase(Table::history, whole_mark);  // I3
        index_ = Index::abandoned;
        store_.stop_indexing_history();
        begin_next(turn);
    } else if (index_ == Index::missing) {
        index_ = Index::growing;
        fetch_batches(before_all, turn);
    }
}

bool HistoryService::on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                                const Turn& turn) {
    if (fetcher_of(tag) != Fetcher::history) return false;
    const std::uint64_t number = (tag - tag_base) >> slot_bits;
    if (number == index_number) {
        grow_index(records, turn);
    } else if ((tag & slot_mask) == gap_slot) {
        take_gap(number, records);
        fetch_gaps(turn);
    } else {
        read_on(tag, records, turn);
    }
    begin_next(turn);
    return true;
}

void HistoryService::begin_next(const Turn& turn) {
    while (!waiting_.empty() && reading_.size() < reading_max) {
        if (index_ != Index::whole && waiting_.front().pass > passes_done_) break;
        begin_reading(std::move(waiting_.front()), turn);
        waiting_.pop_front();
    }
    const bool is_pass_awaited = !waiting_.empty() && waiting_.front().pass > passes_begun_;
    if (index_ != Index::abandoned || !is_pass_awaited || passes_done_ < passes_begun_) return;
    ++passes_begun_;
    filters_.drop_before(store_.volumes().oldest());
    gaps_ = filters_.gaps();
    fetch_gaps(turn);
}

// An abandoned index is read too, because only its records tell of the batches that an earlier
// release has taken out of a volume.
void HistoryService::begin_reading(Waiting waiting, const Turn& turn) {
    const std::string& cursor = waiting.ask.after;
    auto after = from_hex(cursor.substr(0, cursor.find(history_version_mark)));
    if (!after) {
        turn.out.answer(
            waiting.call,
            Failed{Error{ErrorCode::invalid, "invalid", "after is not a valid history cursor",
                         "start again from the first page", Changed::no}});
        return;
    }
    const std::uint64_t number = ++last_number_;
    const std::size_t count =
        std::clamp<std::size_t>(waiting.ask.max, 1, page_max_for(waiting.ask.key.size()));
    Reading reading{waiting.call, std::move(waiting.ask), std::move(*after), count};
    reading.runs = filters_.runs_with(reading.ask.key, crdt::rank_in_tail(reading.after));
    const crdt::Volumes& volumes = store_.volumes();
    for (std::uint64_t each = volumes.current() + 1; each > volumes.oldest(); --each) {
        if (reading.searches == volumes_max) break;
        turn.out.fetch(tag_of(number, volume_slots + reading.searches++), Table::history,
                       crdt::history_begin(each - 1, reading.ask.key, reading.after),
                       crdt::history_end(each - 1, reading.ask.key));
    }
    reading.fetch_runs(number, turn);
    reading_.emplace(number, std::move(reading));
}

void HistoryService::read_on(std::uint64_t tag, std::span<const FetchedRecord> records,
                             const Turn& turn) {
    const auto found = reading_.find((tag - tag_base) >> slot_bits);
    if (found == reading_.end()) return;
    auto& [number, reading] = *found;
    const std::uint64_t slot = tag & slot_mask;
    if (slot >= run_slot) {
        if (slot == run_slot) {
            reading.take_run(records);
        } else {
            reading.take_places(records);
        }
        if (--reading.searches == 0) reading.fetch_runs(number, turn);
    } else if (reading.slots[slot].has_piece) {
        reading.take_piece(reading.slots[slot], records, store_);
    } else {
        reading.take_batch(number, slot, records, turn);
    }
    if (reading.searches + reading.batches == 0) reading.fetch_batches(number, turn);
    if (reading.searches + reading.batches > 0) return;
    turn.out.answer(reading.call, Ok{reading.take_page(store_.volumes().since_ms())});
    reading_.erase(found);
}

// New batches enter the index by themselves meanwhile. The records go into the current volume,
// because they must not be dropped before their batches.
void HistoryService::grow_index(std::span<const FetchedRecord> batches, const Turn& turn) {
    if (index_ == Index::abandoned) return;  // I3
    if (batches.empty()) {
        index_ = Index::whole;
        turn.out.persist(Table::history, whole_mark, ByteView(whole_mark));
        return;
    }
    for (const FetchedRecord& record : batches) {
        if (const auto batch = crdt::stored_batch(record.value)) {
            crdt::add_to_history(*batch, store_.volumes().current(), turn.out);
        }
    }
    Bytes next = batches.back().key;
    next.push_back(0);
    fetch_batches(next, turn);
}

void HistoryService::fetch_gaps(const Turn& turn) {
    for (; !gaps_.empty() && fetched_.size() < ranges_max; gaps_.pop_back()) {
        fetched_.emplace(++last_number_, gaps_.back());
        fetch_batch_range(tag_of(last_number_, gap_slot), gaps_.back(), turn);
    }
    if (fetched_.empty()) passes_done_ = passes_begun_;
}

void HistoryService::take_gap(std::uint64_t number, std::span<const FetchedRecord> batches) {
    const auto gap = fetched_.extract(number);
    if (!gap) return;
    crdt::BatchRange rest = gap.mapped();
    std::optional<crdt::Dot> last;
    for (const FetchedRecord& record : batches) {
        const auto first = crdt::dot_of(record.key);
        if (!first) continue;
        filters_.add(*first, record.value, store_.volumes().current());
        last = first;
    }
    if (!last) return;
    const crdt::Dot begin = std::exchange(rest.first, {last->origin, last->counter + 1});
    // The pass stops at the origin's present head, or it would follow a busy writer for ever.
    const auto head = store_.heads().find(last->origin);
    if (head != store_.heads().end() && rest.last.origin != last->origin) {
        gaps_.push_back({{last->origin, UINT64_MAX}, rest.last});
        rest.last = {last->origin, head->second.counter};
    }
    if (rest.last < rest.first) return;
    // On a node that stores writes, each fetch waits for a commit and perhaps for a chore of the
    // journal. The parts of a divided gap wait together.
    if (begin.origin == rest.last.origin && gaps_.size() + fetched_.size() + 1 < ranges_max) {
        const std::uint64_t half = (rest.last.counter - rest.first.counter) / 2;
        if (half > rest.first.counter - begin.counter) {
            gaps_.push_back({{begin.origin, rest.first.counter + half + 1}, rest.last});
            rest.last.counter = rest.first.counter + half;
        }
    }
    gaps_.push_back(rest);
}

// One place beyond the page shows that there are more.
void HistoryService::Reading::add_place(const crdt::Place& place) {
    Bytes tail = crdt::tail_of(place);
    if (tail <= after) return;
    places.emplace(std::move(tail), place);
    if (places.size() > count + 1) places.erase(std::prev(places.end()));
}

void HistoryService::Reading::take_places(std::span<const FetchedRecord> records) {
    const std::size_t needed = std::min(count + places_beside_page, records.size());
    for (const FetchedRecord& record : records.first(needed)) {
        if (const auto place = crdt::place_of(record.key, record.value)) add_place(*place);
    }
}

void HistoryService::Reading::take_run(std::span<const FetchedRecord> records) {
    for (const FetchedRecord& record : records) {
        for (const crdt::Place& each : crdt::places_in_batch(record.value, ask.key))
            add_place(each);
    }
}

// It fetches no run that is older than all places of a full page.
void HistoryService::Reading::fetch_runs(std::uint64_t number, const Turn& turn) {
    // The changes of a rarely written key are far apart. Its client may want only the newest ones.
    if (runs_fetched >= runs_max)
        count = std::min(count, std::max(places.size(), page_min + 1) - 1);
    const HybridTime oldest = places.size() > count ? places.rbegin()->second.rank : HybridTime{};
    for (std::size_t i = 0; i < ranges_max && !runs.empty() && runs.back().newest >= oldest; ++i) {
        fetch_batch_range(tag_of(number, run_slot), runs.back().batches, turn);
        runs.pop_back();
        ++searches;
        ++runs_fetched;
    }
}

// The sizes of the changes are unknown until they arrive, so it fetches only some at a time.
void HistoryService::Reading::fetch_batches(std::uint64_t number, const Turn& turn) {
    if (bytes > limits::page_bytes) return;
    const std::size_t first = slots.size();
    while (!places.empty() && slots.size() < std::min(count, first + changes_max)) {
        const auto next = places.extract(places.begin());
        const crdt::Place& place = next.mapped();
        if (slots.size() == first || !is_same_batch(slots.back().place, place)) {
            const Bytes batch = place.batch_key();
            turn.out.fetch(tag_of(number, slots.size()), Table::batches, batch, batch);
            ++batches;
        }
        slots.push_back({place, to_hex(next.key()), {}, 0});
    }
}

// The batch is that of the slot `first`, and perhaps of the next ones.
void HistoryService::Reading::take_batch(std::uint64_t number, std::size_t first,
                                         std::span<const FetchedRecord> records, const Turn& turn) {
    --batches;
    if (records.empty()) return;
    const auto batch = crdt::stored_batch(records.front().value);
    if (!batch) return;
    std::size_t end = first + 1;
    while (end < slots.size() && is_same_batch(slots[first].place, slots[end].place)) ++end;
    batch->each_operation(
        [&](const crdt::Section& section, const crdt::Operation& operation, const crdt::Dot& dot) {
            std::size_t index = first;
            while (index < end && slots[index].place.dot != dot) ++index;
            if (index == end) return;
            Slot& slot = slots[index];
            slot.change = change_of(*batch, section, operation, slot.place, turn.now.mesh_time());
            slot.bytes = bytes_beside_value(*slot.change) + operation.value.size();
            bytes += slot.bytes;
            slot.has_piece = operation.piece || has_blob_marker(operation.value);
            if (!slot.has_piece) return;
            ++batches;
            const Bytes piece = crdt::key_of(dot);
            turn.out.fetch(tag_of(number, index), Table::pieces, piece, piece);
        });
}

void HistoryService::Reading::take_piece(Slot& slot, std::span<const FetchedRecord> records,
                                         const crdt::Store& store) {
    --batches;
    std::optional<Bytes> value;
    if (!records.empty()) value = records.front().value;
    for (const crdt::View& view : store.values().read(ask.key)) {
        if (view.version == slot.place.dot) value = view.value;
    }
    slot.change->value_gone = !value;
    slot.change->value = value ? detail::unpacked(*value) : Value();
    if (!value) return;
    if (slot.change->type == KeyType::strict) {
        const auto record = quorum::Record::from(*value);
        slot.change->act = record ? quorum::name_of(record->step) : std::string_view();
    }
    const std::size_t size = whole_size(*value);
    slot.bytes += size;
    bytes += size;
}

// Several nodes can replicate one version of a strict key. A page lists the oldest of its copies.
HistoryPage HistoryService::Reading::take_page(std::uint64_t since_ms) {
    const std::string listed_before = ask.after.substr(ask.after.find(history_version_mark) + 1);
    HistoryPage page;
    page.more = !places.empty();
    page.since_ms = since_ms;
    std::size_t listed_bytes = 0;
    std::set<std::string> strict_versions;
    for (Slot& slot : slots) {
        listed_bytes += slot.bytes;
        if (listed_bytes > limits::page_bytes && !page.last.empty()) {
            page.more = true;
            break;
        }
        page.last = slot.cursor;
        if (!slot.change) {
            page.since_ms = std::max(page.since_ms, slot.place.rank.ms() + 1);
            continue;
        }
        PastChange& change = *slot.change;
        const bool is_strict = change.type == KeyType::strict;
        if (is_strict) page.last += history_version_mark + change.version;
        if (is_copy_of(change, listed_before)) continue;
        if (is_strict && !strict_versions.insert(change.version).second) {
            const auto newer = std::ranges::find_if(page.changes, [&](const PastChange& each) {
                return is_copy_of(each, change.version);
            });
            if (change.value_gone) change = std::move(*newer);
            page.changes.erase(newer);
        }
        page.changes.push_back(std::move(change));
    }
    return page;
}

STARLING_REGISTER_SERVICE(HistoryService)

}  // namespace starling::node
