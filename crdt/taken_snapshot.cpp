#include "crdt/taken_snapshot.hpp"

#include "base/assert.hpp"
#include "base/hash.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "base/stored.hpp"
#include "crdt/packed_row.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace starling::crdt {
namespace {

Bytes record_key(std::uint64_t number, const SlotKey& slot) {
    Bytes key = key_of(number);
    append(key, view_of(slot.key));
    key.push_back(0);
    key.push_back(static_cast<std::uint8_t>(slot.type));
    if (slot.type == Type::set) {
        append(key, Hasher("starling/v1/element").add(slot.element).finish().view());
    }
    return key;
}

struct ReachRecord {
    Origin origin;
    TakenSnapshot::Reach reach;

    void encode(Writer& out) const {
        out.list(4);
        write_origin(out, origin);
        out.uint(reach.here);
        out.uint(reach.there);
    }

    static bool decode(Reader& in, ReachRecord& out) {
        out.origin = read_origin(in);
        out.reach.here = in.uint();
        out.reach.there = in.uint();
        return in.ok();
    }
};

bool has(const Slot& slot, const Dot& dot) {
    return std::ranges::find(slot, dot, &Row::dot) != slot.end();
}

// One dot has two totals if a node had purged the row before a late increment continued it there.
// That happens while a clone stands in for the writer's disk.
bool has_other_totals(const Row& a, const Row& b) {
    return a.dot == b.dot && (a.added != b.added || a.taken != b.taken);
}

// The smaller totals lack what was deleted, so they replace the others with their deduction.
void take_purged_totals(Slot& joined, const Slot& there) {
    for (Row& row : joined) {
        const auto other = std::ranges::find(there, row.dot, &Row::dot);
        if (other == there.end()) continue;
        if (other->added < row.added || other->taken < row.taken) row = *other;
    }
}

// Whether the giver may have purged the beginning of this counter row, and lacks its end. Only the
// giver can tell the two parts apart, by applying the batches, so its snapshot has to wait.
bool is_torn(const Row& row, const HeadMap& heads, const Slot& there) {
    const Origin& origin = row.dot.origin;
    const auto head = heads.find(origin);
    if (head == heads.end() || head->second.frozen) return false;
    if (head->second.counter >= row.dot.counter || head->second.counter <= row.deducted.through) {
        return false;
    }
    const auto later = std::next(head);
    if (later != heads.end() && later->first.node == origin.node) return true;
    const auto is_its = [&](const Row& each) { return each.dot.origin == origin; };
    return row.deducted.through != 0 && std::ranges::none_of(there, is_its);
}

bool is_torn(const SlotKey& key, const Slot& here, const HeadMap& heads, const Slot& there) {
    return key.type == Type::counter &&
           std::ranges::any_of(here, [&](const Row& row) { return is_torn(row, heads, there); });
}

// Either side may have applied a delete of a counter that the other has not.
void take_deductions(Slot& joined, const Slot& side) {
    const auto origin = [](const Row& row) { return row.dot.origin; };
    for (const Row& each : side) {
        if (each.deducted.through == 0) continue;
        const auto row = std::ranges::find(joined, each.dot.origin, origin);
        if (row == joined.end() || row->dot.counter < each.dot.counter) continue;
        if (has_other_totals(*row, each) && each.deducted.through != each.dot.counter) continue;
        if (row->deducted.through < each.deducted.through) row->deducted = each.deducted;
    }
}

// A giver forgets a snapshot when it loses its link or restarts. A repeated request then starts one
// of a later moment under the same number, and its rows must not be joined with the earlier heads.
bool is_later_than(const HeadMap& heads, const Snapshot& part) {
    return std::ranges::any_of(part.heads, [&](const SnapshotHead& each) {
        return reach_of(heads, each.origin) < each.head.counter;
    });
}

bool is_later_than(const HeadMap& heads, const SnapshotSlot& slot) {
    return std::ranges::any_of(slot.rows, [&](const Row& row) {
        return reach_of(heads, row.dot.origin) < row.dot.counter;
    });
}

}  // namespace

std::size_t bytes_of_slot(const SlotKey& key, const Slot& rows) {
    std::size_t bytes = rows.empty() ? 0 : key.element.size();
    for (const Row& row : rows) bytes += row.value.size();
    return bytes;
}

TakenSnapshot::TakenSnapshot(Boot boot, const RecordSource& records, Swap* swap)
    : first_number_(boot.value << 16U), staged_(swap) {
    Decoder decoder;
    records.scan(Table::joins, [&](ByteView key, ByteView value) {
        const auto record = loaded_record<ReachRecord>(decoder, Table::joins, key, value);
        number_ = load_u64(key.first(number_bytes));
        reaches_[record.origin] = record.reach;
    });
    if (!reaches_.empty()) phase_ = Phase::joining;
    records.scan(Table::staged, [&](ByteView key, ByteView value) {
        const std::uint64_t number = load_u64(key.first(number_bytes));
        if (is_joining() && number == number_) {
            const auto slot = loaded_record<SnapshotSlot>(decoder, Table::staged, key, value);
            staged_.add(packed(slot.key), value, false);
        } else if (!is_joining()) {
            number_ = std::max(number_, number);
            has_leftovers_ = true;
        }
    });
    staged_.sort();  // the journal orders the elements of a set by their hashes
}

void TakenSnapshot::begin(const NodeId& giver, Moment now, Effects& out) {
    STARLING_ASSERT(phase_ == Phase::none);
    out.trace(Event::snapshot_begun, giver.prefix());
    phase_ = Phase::copying;
    number_ = std::max(number_ + 1, first_number_);
    giver_ = giver;
    part_ = 0;
    heads_.clear();
    has_heads_ = false;
    begun_.reset();
    next_ = {};
    expires_ = now.boot_time + limits::snapshot_patience;
    is_asked_ = false;
    budget_ = {};
    ask_on(now.boot_time, out);
}

void TakenSnapshot::ask_on(BootTime now, Effects& out) {
    if (!is_copying() || std::exchange(is_asked_, true)) return;
    asked_at_ = now;
    out.send(giver_, request());
}

void TakenSnapshot::on_backlog(const NodeId& from, BootTime now, Effects& out) {
    if (!is_copying() || !is_asked_ || from != giver_) return;
    if (now >= asked_at_ + limits::backlog_awaited) return;
    if (expires_ - now > limits::snapshot_patience * 3 / 4) return;
    expires_ = now + limits::snapshot_patience;
    out.send(giver_, request());
}

SnapshotWanted TakenSnapshot::request() const {
    return {number_, part_, budget_.bytes()};
}

bool TakenSnapshot::brings(const Dot& last) const {
    if (!is_copying() || !has_heads_) return false;
    const auto head = heads_.find(last.origin);
    const bool is_frozen = head != heads_.end() && head->second.frozen;
    return !is_frozen && reach_of(heads_, last.origin) >= last.counter;
}

TakenSnapshot::Part TakenSnapshot::on_part(const NodeId& from, const Snapshot& part,
                                           const Values& values, Moment now, Effects& out) {
    if (!is_copying() || from != giver_ || part.number != number_) return Part::refused;
    if (part.part != part_) {
        if (part.part < part_ && is_later_than(heads_, part)) end(out);
        return Part::refused;
    }
    for (const SnapshotHead& each : part.heads) heads_[each.origin] = each.head;
    if (part.heads.empty()) has_heads_ = true;
    Decoder decoder;
    std::size_t size = 0;
    for (const ByteView bytes : part.slots) {
        size += bytes.size();
        auto slot = decoded<SnapshotSlot>(decoder, bytes);
        if (!slot || !has_heads_ || !follows(*slot) || is_later_than(heads_, *slot)) {
            end(out);
            return Part::refused;
        }
        take(std::move(*slot), values, out);
        if (!is_copying()) return Part::refused;
    }
    if (part.is_last && begun_) {  // a slot lacks rows
        end(out);
        return Part::refused;
    }
    ++part_;
    budget_.on_response(size, now.boot_time - asked_at_);
    expires_ = now.boot_time + limits::snapshot_patience;
    is_asked_ = false;
    if (!part.is_last) return Part::taken;
    pass_to(nullptr, values, out);
    if (!is_copying()) return Part::refused;
    out.trace(Event::snapshot_came, giver_.prefix(), part_, staged_.size());
    return Part::last;
}

bool TakenSnapshot::follows(const SnapshotSlot& slot) const {
    if (!begun_) return !(slot.key < next_);
    const auto& rows = begun_->rows;
    const bool ascends =
        rows.empty() || slot.rows.empty() || rows.back().dot.origin < slot.rows.front().dot.origin;
    return slot.key == begun_->key && ascends;
}

void TakenSnapshot::take(SnapshotSlot slot, const Values& values, Effects& out) {
    if (begun_) {
        std::ranges::move(slot.rows, std::back_inserter(begun_->rows));
        begun_->goes_on = slot.goes_on;
    } else {
        begun_ = std::move(slot);
    }
    if (begun_->goes_on) return;
    const SnapshotSlot whole = *std::exchange(begun_, std::nullopt);
    pass_to(&whole.key, values, out);
    if (!is_copying()) return;
    next_ = behind(whole.key);
    const Slot here = values.slot(whole.key);
    if (is_torn(whole.key, here, heads_, whole.rows)) return end(out);
    if (whole.key.type == Type::counter ? here == whole.rows : has_same_rows(here, whole.rows)) {
        STARLING_PROBE(snapshot_slot_same);
        return;
    }
    const bool shrinks = bytes_of_slot(whole.key, whole.rows) < bytes_of_slot(whole.key, here) / 2;
    stage(whole.key, whole.rows, shrinks, out);
}

void TakenSnapshot::pass_to(const SlotKey* end, const Values& values, Effects& out) {
    const auto is_covered = [&](const Row& row) { return brings(row.dot); };
    bool has_torn = false;
    values.each_from(next_, [&](const SlotKey& key, const Slot& slot) {
        if (end != nullptr && !(key < *end)) return false;
        has_torn = is_torn(key, slot, heads_, {});
        if (!has_torn && std::ranges::any_of(slot, is_covered)) {
            STARLING_PROBE(snapshot_slot_gone);
            stage(key, {}, true, out);
        }
        return !has_torn;
    });
    if (has_torn) this->end(out);
}

void TakenSnapshot::stage(const SlotKey& key, Slot rows, bool frees_memory, Effects& out) {
    const Bytes record = encoded(SnapshotSlot{key, std::move(rows), false});
    out.persist(Table::staged, record_key(number_, key), ByteView(record));
    staged_.add(packed(key), record, frees_memory);
}

void TakenSnapshot::note_reaches(const HeadMap& here) {
    const auto is_frozen = [](const HeadMap& heads, const Origin& origin) {
        const auto head = heads.find(origin);
        return head != heads.end() && head->second.frozen;
    };
    const HeadMap& there = heads_;
    for (const HeadMap* heads : {&here, &there}) {
        for (const auto& [origin, head] : *heads) {
            if (is_frozen(here, origin) || is_frozen(there, origin)) {
                reaches_[origin] = {counter_max, 0};
            } else {
                reaches_[origin] = {reach_of(here, origin), reach_of(there, origin)};
            }
            if (head.retired == Retired{}) continue;
            Reach& node = reaches_[{origin.node, {}}];
            std::uint64_t& boot = heads == &here ? node.here : node.there;
            boot = std::max(boot, head.retired.boot.value);
        }
    }
}

TakenSnapshot::Reach TakenSnapshot::reach_of_row(const Row& row) const {
    const Origin& origin = row.dot.origin;
    if (const auto reach = reaches_.find(origin); reach != reaches_.end()) return reach->second;
    const auto node = reaches_.find({origin.node, {}});
    if (node == reaches_.end()) return {};
    const auto reach = [&](std::uint64_t retired) {
        return origin.boot.value <= retired ? counter_max : 0;
    };
    return {reach(node->second.here), reach(node->second.there)};
}

HeadMap TakenSnapshot::begin_joining(const HeadMap& here, Effects& out) {
    phase_ = Phase::joining;
    note_reaches(here);
    HeadMap there = std::exchange(heads_, {});
    for (const auto& [origin, reach] : reaches_) {
        out.persist(Table::joins, key_of(number_, origin), ReachRecord{origin, reach});
    }
    if (staged_.size() == 0) end(out);
    return there;
}

std::optional<SlotKey> TakenSnapshot::key_at(std::optional<StagedSlots::Index> index) const {
    return index ? std::optional(unpacked_key(staged_.key(*index))) : std::nullopt;
}

std::optional<SlotKey> TakenSnapshot::next_to_join() {
    return is_joining() ? key_at(staged_.next()) : std::nullopt;
}

std::optional<SlotKey> TakenSnapshot::first_from(const SlotKey& key) const {
    return is_joining() ? key_at(staged_.at_least(packed(key))) : std::nullopt;
}

std::optional<SlotKey> TakenSnapshot::last_below(ByteView end) const {
    return is_joining() ? key_at(staged_.below(end)) : std::nullopt;
}

Slot TakenSnapshot::join(const SlotKey& key, const Slot& here, Effects& out) {
    const auto staged = staged_.at_least(packed(key));
    STARLING_ASSERT(is_joining() && staged);
    Decoder decoder;
    const auto slot = decoded<SnapshotSlot>(decoder, staged_.record(*staged));
    STARLING_ASSERT(slot && slot->key == key);
    const Slot& there = slot->rows;
    staged_.erase(*staged);
    if (STARLING_MUTANT(112, true, false)) out.erase(Table::staged, record_key(number_, key));
    Slot joined;
    std::ranges::copy_if(here, std::back_inserter(joined), [&](const Row& row) {
        const bool is_newer = reach_of_row(row).there < row.dot.counter;
        return has(there, row.dot) || STARLING_MUTANT(113, is_newer, true);
    });
    std::ranges::copy_if(there, std::back_inserter(joined), [&](const Row& row) {
        return !has(here, row.dot) && reach_of_row(row).here < row.dot.counter;
    });
    std::ranges::sort(joined, {}, [](const Row& row) { return row.dot.origin; });
    if (key.type == Type::counter) take_purged_totals(joined, there);
    take_deductions(joined, here);
    take_deductions(joined, there);
    if (staged_.size() == 0) end(out);
    return joined;
}

void TakenSnapshot::end(Effects& out) {
    if (is_copying()) out.trace(Event::snapshot_broke_off, giver_.prefix(), part_);
    phase_ = Phase::none;
    has_leftovers_ = false;
    heads_.clear();
    staged_.clear();
    reaches_.clear();
    out.trim(Table::staged, key_of(0), end_of(number_));
    out.trim(Table::joins, key_of(0), end_of(number_));
}

void TakenSnapshot::on_peer_lost(const NodeId& peer) {
    if (is_copying() && giver_ == peer) expires_ = {};
}

void TakenSnapshot::on_tick(Moment now, Effects& out) {
    const bool is_late = is_copying() && now.boot_time >= expires_;
    if (is_late || (phase_ == Phase::none && has_leftovers_)) end(out);
}

std::optional<BootTime> TakenSnapshot::next_deadline() const {
    if (is_copying()) return expires_;
    if (is_joining() || has_leftovers_) return BootTime{};  // at once
    return std::nullopt;
}

}  // namespace starling::crdt
