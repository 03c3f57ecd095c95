#include "crdt/origins.hpp"

#include "base/assert.hpp"
#include "base/hash.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "base/stored.hpp"

#include <algorithm>

namespace starling::crdt {
namespace {

struct HeadRecord {
    Origin origin;
    Head head;

    void encode(Writer& out) const {
        const bool has_order = head.order != HybridTime{};
        out.list(has_order ? 12 : 11);
        write_origin(out, origin);
        out.uint(head.counter);
        out.id(head.chain);
        out.uint(head.time.packed);
        out.uint(head.bytes);
        out.uint(head.told);
        out.boolean(head.frozen);
        out.uint(head.from);
        out.ordinal(head.retired.boot);
        out.uint(head.retired.counter);
        if (has_order) out.uint(head.order.packed);
    }

    static bool decode(Reader& in, HeadRecord& out) {
        out.origin = read_origin(in);
        out.head.counter = in.uint(counter_max);
        out.head.chain = in.id<Hash256>();
        out.head.time.packed = in.uint();
        out.head.bytes = in.uint();
        out.head.told = in.uint();
        out.head.frozen = in.boolean();
        if (in.remaining() > 0) out.head.from = in.uint(counter_max + 1);
        if (in.remaining() > 0) {
            out.head.retired.boot = in.ordinal<Boot>();
            out.head.retired.counter = in.uint(counter_max);
        }
        if (in.remaining() > 0) out.head.order.packed = in.uint();
        return in.ok();
    }
};

std::uint64_t share_of(const Origin& origin, const Head& head) {
    if (head.counter == 0) return 0;
    return Hasher("starling/v1/head")
        .add(origin.node.view())
        .add(origin.boot.value)
        .add(head.counter)
        .add(head.chain.view())
        .finish64();
}

// The entry of a later origin of the node that retired this one (I4).  REQUIRES: this one has none.
const Retired* retired_in(const HeadMap& heads, const Origin& origin) {
    for (auto later = heads.upper_bound(origin); later != heads.end(); ++later) {
        if (later->first.node != origin.node) return nullptr;
        if (later->second.retired.boot >= origin.boot) return &later->second.retired;
    }
    return nullptr;
}

}  // namespace

std::uint64_t reach_of(const HeadMap& heads, const Origin& origin) {
    const auto head = heads.find(origin);
    if (head != heads.end()) return head->second.counter;
    return retired_in(heads, origin) != nullptr ? STARLING_MUTANT(131, counter_max, 0) : 0;
}

HeadEntry entry_of(const Origin& origin, const Head& head) {
    return {origin, head.counter, head.chain.prefix()};
}

Origins::Origins(const Origin& own, const RecordSource& records) : own_(own) {
    Decoder decoder;
    records.scan(Table::heads, [&](ByteView key, ByteView value) {
        const auto record = loaded_record<HeadRecord>(decoder, Table::heads, key, value);
        make(record.origin) = record.head;
        told_ = std::max(told_, record.head.told);
        rank_ = std::max({rank_, record.head.time, record.head.order});
        root_ += share_of(record.origin, record.head);
        log_bytes_ += record.head.bytes;
    });
    for (const auto& [origin, head] : heads_) {
        if (head.told == told_ && head.counter > 0) untold_.insert(origin);
    }
    if (const auto before = lineage()) untold_.erase(before->origin);  // the first batch names it
}

const Head* Origins::find(const Origin& origin) const {
    Head* const* found = index_.find(origin);
    return found == nullptr ? nullptr : *found;
}

Head& Origins::make(const Origin& origin) {
    if (Head* const* known = index_.find(origin)) return **known;
    Head& head = heads_[origin];
    index_.insert(origin, &head);
    return head;
}

std::uint64_t Origins::counter_of(const Origin& origin) const {
    const Head* head = find(origin);
    return head == nullptr ? 0 : head->counter;
}

bool Origins::is_retired(const Origin& origin) const {
    return find(origin) == nullptr && retired_in(heads_, origin) != nullptr;
}

bool Origins::has_seen(const Dot& dot) const {
    if (const Head* head = find(dot.origin)) return head->frozen || head->counter >= dot.counter;
    const Retired* retired = retired_in(heads_, dot.origin);
    return retired != nullptr && retired->boot == dot.origin.boot &&
           retired->counter >= dot.counter;
}

bool Origins::has_room_for(const Origin& origin) const {
    if (heads_.size() < limits::origins) return true;
    const auto first = heads_.lower_bound({origin.node, {}});
    const bool may_retire = first != heads_.end() && first->first.node == origin.node;
    return may_retire && heads_.size() < limits::origins + limits::members;
}

void Origins::advance(const Batch& batch, const Hash256& chain, std::uint64_t log_bytes,
                      Effects& out) {
    Head& head = make(batch.origin);
    STARLING_ASSERT(batch.first == head.counter + 1 && !head.frozen);  // I1
    note_told(batch);
    root_ -= share_of(batch.origin, head);
    head.counter = batch.last();
    head.chain = chain;
    head.time = std::max(head.time, batch.time);
    head.order = std::max(head.order, batch.order);
    rank_ = std::max(rank_, batch.rank());
    head.bytes += log_bytes;
    head.told = told_;
    root_ += share_of(batch.origin, head);
    log_bytes_ += log_bytes;
    store(batch.origin, head, out);
}

bool Origins::is_frozen(const Origin& origin) const {
    const Head* head = find(origin);
    return head != nullptr && head->frozen;
}

void Origins::freeze(const Origin& origin, Effects& out) {
    Head& head = make(origin);
    head.frozen = true;
    store(origin, head, out);
}

void Origins::jump(const Origin& origin, const Head& to, Effects& out) {
    Head& head = make(origin);
    STARLING_ASSERT(to.counter > head.counter && !head.frozen);
    root_ -= share_of(origin, head);
    head.counter = to.counter;
    head.chain = to.chain;
    head.time = std::max(head.time, to.time);
    head.order = std::max(head.order, to.order);
    rank_ = std::max({rank_, to.time, to.order});
    head.told = told_;
    head.from = to.counter + 1;
    root_ += share_of(origin, head);
    if (STARLING_MUTANT(116, true, false)) untold_.insert(origin);  // I3
    store(origin, head, out);
}

void Origins::forget_batches(const Dot& last, Effects& out) {
    // From the beginning: what a snapshot overtook lies before `from`.
    out.trim(Table::batches, key_of(Dot{last.origin, 0}), key_of(last));
    out.trim(Table::pieces, key_of(Dot{last.origin, 0}), key_of(last));
    Head* const* head = index_.find(last.origin);
    if (head == nullptr || last.counter < (*head)->from) return;
    (*head)->from = last.counter + 1;
    store(last.origin, **head, out);
}

std::vector<Dot> Origins::retire(const Origin& by, const Retired& last, Effects& out) {
    Head& later = **index_.find(by);
    later.retired = std::max(later.retired, last);
    std::vector<Dot> ends;
    for (auto place = heads_.lower_bound({by.node, {}}); place != heads_.end();) {
        const auto& [origin, head] = *place;
        if (origin.node != by.node || origin.boot > last.boot) break;
        if (head.frozen) {
            ++place;
            continue;
        }
        ends.push_back({origin, head.counter});
        root_ -= share_of(origin, head);
        later.bytes += head.bytes;
        later.time = std::max(later.time, head.time);
        later.order = std::max(later.order, head.order);
        untold_.erase(origin);  // I3: whatever brings `by` this far implies it
        out.erase(Table::heads, key_of(origin));
        index_.erase(origin);
        place = heads_.erase(place);
    }
    store(by, later, out);
    return ends;
}

std::vector<Origin> Origins::strays(const Batch& batch) const {
    std::vector<Origin> strays;
    const Boot last = batch.retired.back().origin.boot;
    for (auto place = heads_.lower_bound({batch.origin.node, {}}); place != heads_.end(); ++place) {
        const auto& [origin, head] = *place;
        if (origin.node != batch.origin.node || origin.boot > last) break;
        const HeadEntry here = entry_of(origin, head);
        const bool is_named = std::ranges::find(batch.retired, here) != batch.retired.end();
        if (!is_named) strays.push_back(origin);
    }
    return strays;
}

std::vector<HeadEntry> Origins::past(std::size_t most) const {
    std::vector<HeadEntry> past;
    for (auto place = heads_.lower_bound({own_.node, {}}); place != heads_.end(); ++place) {
        const auto& [origin, head] = *place;
        if (!(origin < own_) || origin.node != own_.node) break;
        if (head.frozen || past.size() == most) break;
        past.push_back(entry_of(origin, head));
    }
    return past;
}

std::optional<Dot> Origins::missing(const Batch& batch) const {
    // A frozen origin never moves: who waited for it would lose all that came after.
    const auto here = [&](const Dot& dot) {
        return dot.origin == batch.origin || covers(dot) || is_frozen(dot.origin);
    };
    if (batch.lineage && !here(*batch.lineage)) return batch.lineage;
    const auto dep = std::ranges::find_if_not(batch.deps, here);
    if (dep != batch.deps.end()) return *dep;
    for (const HeadEntry& end : batch.retired) {
        const Dot dot{end.origin, end.counter};
        if (STARLING_MUTANT(130, !here(dot), false)) return dot;
    }
    std::optional<Dot> missing;
    batch.each_operation([&](const Section&, const Operation& operation, const Dot&) {
        if (missing) return;
        const auto seen = std::ranges::find_if_not(operation.seen, here);
        if (seen != operation.seen.end()) missing = *seen;
    });
    return missing;
}

std::vector<Dot> Origins::untold() const {
    std::vector<Dot> dots;
    for (const Origin& origin : untold_) dots.push_back({origin, counter_of(origin)});
    return dots;
}

std::optional<Dot> Origins::lineage() const {
    auto newest = heads_.lower_bound(own_);
    while (newest != heads_.begin()) {
        --newest;
        if (newest->first.node != own_.node) break;
        if (newest->second.counter > 0) {
            STARLING_PROBE(lineage_continued);
            return Dot{newest->first, newest->second.counter};
        }
    }
    return std::nullopt;
}

// I3: what the batch depends on is implied by the batch from now on.
void Origins::note_told(const Batch& batch) {
    const auto implied = [&](const Dot& dot) {
        if (counter_of(dot.origin) <= dot.counter) untold_.erase(dot.origin);
    };
    std::ranges::for_each(batch.deps, implied);
    if (batch.lineage) implied(*batch.lineage);
    if (batch.origin == own_) {
        ++told_;
    } else {
        untold_.insert(batch.origin);
    }
}

void Origins::store(const Origin& origin, const Head& head, Effects& out) const {
    if (STARLING_MUTANT(33, true, false))
        out.persist(Table::heads, key_of(origin), HeadRecord{origin, head});
}

void Origins::check(Invariants& found) const {
    std::uint64_t root = 0;
    std::uint64_t log_bytes = 0;
    for (const auto& [origin, head] : heads_) {
        found.require(find(origin) == &head, "Store: the index of origins leads to each head");
        found.require(head.from <= head.counter + 1, "Store: no log begins beyond its head");
        found.require(head.told <= told_, "Store: no head moved after this node's next batch");
        root += share_of(origin, head);
        log_bytes += head.bytes;
    }
    found.require(index_.size() == heads_.size(), "Store: the index of origins has only heads");
    found.require(root_ == root, "Store: the root is the sum of the heads' hashes (I2)");
    found.require(log_bytes_ == log_bytes,
                  "Store: the size of the log is the sum over its origins");
    for (const Origin& origin : untold_) {
        found.require(counter_of(origin) > 0, "Store: the next batch depends only on applied ones");
    }
}

}  // namespace starling::crdt
