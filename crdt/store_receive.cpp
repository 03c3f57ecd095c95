// Store: what other nodes changed.
#include "base/assert.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "crdt/history.hpp"
#include "crdt/store.hpp"
#include "crdt/twin_events.hpp"

#include <algorithm>
#include <memory>
#include <utility>

namespace starling::crdt {
namespace {

bool refuses(BatchVerdict verdict) {
    return verdict >= BatchVerdict::no_room;
}

bool follows(const Batch& batch, const Head* head) {
    return batch.first == 1 || (head != nullptr && batch.previous == head->chain);
}

// A node that catches up on old events must not wait with each frame.
std::uint64_t volatile_write_of(const Batch& batch, const Batches& message, WallTime now) {
    if (message.volatile_write == 0 || !batch.has_event()) return 0;
    const bool is_old = batch.time.ms() < wall_ms(now - VolatileOrder::grace);
    return message.freshness == Freshness::stored && is_old ? 0 : message.volatile_write;
}

}  // namespace

BatchVerdict Store::on_batches(const NodeId& from, const Batches& message,
                               std::span<const NodeId> links, Moment now, Effects& out) {
    seal(out);
    const Step step{links, now, out};
    const std::size_t records = out.stored().size();
    if (message.freshness == Freshness::stored) note_response(from, message, now.boot_time);
    BatchVerdict worst = BatchVerdict::applied;
    for (const SealedBatch& sealed : message.batches) {
        worst = std::max(worst, receive(from, sealed, message, step));
    }
    wake_released(step);
    clear_stale_twins(step);
    if (message.freshness == Freshness::stored) pace_.add(out, records);
    ask_on(now, out);
    return worst;
}

void Store::note_response(const NodeId& from, const Batches& message, BootTime now) {
    if (message.batches.empty()) return;
    const auto first = decoded<Batch>(decoder_, message.batches.front().body);
    if (!first) return;
    std::size_t bytes = 0;
    for (const SealedBatch& sealed : message.batches) {
        bytes += sealed.body.size() + Signature::size;
        for (const ByteView piece : sealed.pieces) bytes += piece.size();
    }
    pulls_.on_response(from, first->origin, bytes, now);
}

BatchVerdict Store::receive(const NodeId& from, const SealedBatch& sealed, const Batches& message,
                            const Step& step) {
    // Whoever sends other bytes under this signature is not heard, as he would not be believed.
    if (applied_lately_.contains(sealed.signature, from)) return BatchVerdict::duplicate;
    Parcel parcel;
    Reader body = decoder_.parse(sealed.body);
    if (!Batch::decode(body, parcel.batch)) {
        step.out.trace(Event::batch_refused, from.prefix(), 0,
                       static_cast<std::uint64_t>(BatchVerdict::malformed));
        return BatchVerdict::malformed;
    }
    const bool is_whole = parcel.batch.attach(sealed.pieces);
    parcel.chain = chain_of(sealed.body);
    parcel.body = copy_of(sealed.body);
    parcel.signature = sealed.signature;
    parcel.freshness = message.freshness;
    parcel.volatile_write = volatile_write_of(parcel.batch, message, step.now.wall);
    parcel.came = step.now.boot_time;
    parcel.from = from;
    const Dot dot = parcel.batch.dot_of(0);
    const auto early = known(parcel, step);
    const bool follows_gap = dot.counter > origins_.counter_of(dot.origin) + 1;
    // Without its pieces a batch is evidence, and no more.
    const BatchVerdict verdict = early      ? *early
                                 : is_whole ? place(std::move(parcel), step)
                                            : BatchVerdict::malformed;
    if (message.freshness != Freshness::stored && !early)
        pulls_.on_live(from, dot.origin, follows_gap);
    if (refuses(verdict)) {
        step.out.trace(Event::batch_refused, dot.origin.node.prefix(), dot.counter,
                       static_cast<std::uint64_t>(verdict));
    }
    return verdict;
}

// The dot check: most frames of a flood end here, before any signature is looked at.
std::optional<BatchVerdict> Store::known(const Parcel& parcel, const Step& step) {
    const Batch& batch = parcel.batch;
    if (STARLING_MUTANT(114, taken_.brings({batch.origin, batch.last()}), false)) {
        STARLING_PROBE(snapshot_brings_it);
        return BatchVerdict::duplicate;
    }
    const Head* head = origins_.find(batch.origin);
    if (head == nullptr) {
        if (origins_.is_retired(batch.origin)) return BatchVerdict::duplicate;
        if (!origins_.has_room_for(batch.origin)) return BatchVerdict::too_many_origins;
        return std::nullopt;
    }
    if (head->frozen) return BatchVerdict::frozen;
    if (STARLING_MUTANT(26, batch.last() > head->counter, true)) return std::nullopt;
    if (batch.last() == head->counter && parcel.chain != head->chain) {
        if (!authentic(parcel)) return BatchVerdict::bad_signature;
        return fork(parcel, step);
    }
    STARLING_PROBE(batch_came_again);
    confirm(parcel, step.out);
    return BatchVerdict::duplicate;
}

BatchVerdict Store::place(Parcel parcel, const Step& step) {
    if (!authentic(parcel)) return BatchVerdict::bad_signature;
    const Batch& batch = parcel.batch;
    if (batch.origin == own_ && !origin_reused_) {
        origin_reused_ = true;  // we did not write this
        step.out.trace(Event::origin_forked, own_.node.prefix(), batch.first);
    }
    const std::uint64_t here = origins_.counter_of(batch.origin);
    if (batch.first <= here) return fork(parcel, step);
    if (STARLING_MUTANT(25, batch.first > here + 1, false)) {
        STARLING_PROBE(gap_parked);
        const Dot gap{batch.origin, batch.first - 1};
        return park(std::move(parcel), gap, step);
    }
    if (!follows(batch, origins_.find(batch.origin))) return fork(parcel, step);
    if (const auto missing = STARLING_MUTANT(27, origins_.missing(batch), std::optional<Dot>())) {
        STARLING_PROBE(dependency_parked);
        return park(std::move(parcel), *missing, step);
    }
    // Of two copies of a batch, the first one decides how long it waits.
    const Parcel* twin = waiting_.front(batch.origin);
    const bool is_held =
        twin != nullptr && twin->batch.first == batch.first
            ? awaits_volatile(*twin, step)
            : awaits_volatile(parcel, step) && waiting_.park(parcel) != ParkVerdict::no_room;
    if (is_held) {
        if (parcel.freshness == Freshness::stored) pulls_.parked(batch.origin);
        return BatchVerdict::waiting;
    }
    apply(parcel, step);
    wake(parcel.batch.origin, step);
    return BatchVerdict::applied;
}

bool Store::awaits_volatile(const Parcel& parcel, const Step& step) {
    return volatile_order_.holds({parcel.batch.origin, parcel.volatile_write}, parcel.came,
                                 step.now.boot_time);
}

// Keeps a batch until `missing` is here, which is asked of whoever sent the batch.
BatchVerdict Store::park(Parcel parcel, const Dot& missing, const Step& step) {
    const Dot last{parcel.batch.origin, parcel.batch.last()};
    const NodeId from = parcel.from;
    if (parcel.freshness == Freshness::stored) pulls_.parked(last.origin);
    step.out.trace(Event::batch_waiting, last.origin.node.prefix(), parcel.batch.first,
                   origins_.counter_of(last.origin));
    pulls_.want(missing.origin, missing.counter, from);
    switch (waiting_.park(std::move(parcel))) {
        case ParkVerdict::parked:
            waiting_.block(last.origin, missing.origin);
            break;
        case ParkVerdict::parked_already:
            STARLING_PROBE(parked_already);
            break;
        case ParkVerdict::no_room:
            pulls_.want(last.origin, last.counter, from);
            return BatchVerdict::no_room;
    }
    return BatchVerdict::waiting;
}

bool Store::authentic(const Parcel& parcel) const {
    return STARLING_MUTANT(70,
                           verifier_.verify(parcel.batch.origin.node, batch_domain,
                                            parcel.chain.view(), parcel.signature),
                           true);
}

// A writer that waits for copies hears from those it reached directly.
void Store::confirm(const Parcel& parcel, Effects& out) const {
    const Origin& origin = parcel.batch.origin;
    if (parcel.batch.copies() < 2 || parcel.from != origin.node || origin == own_) return;
    out.send(parcel.from, Copies{origin, origins_.counter_of(origin)});
}

BatchVerdict Store::fork(const Parcel& parcel, const Step& step) {
    freeze(parcel, step.out);
    wake(parcel.batch.origin, step);
    return BatchVerdict::forked;
}

// I5.
void Store::freeze(const Parcel& parcel, Effects& out) {
    const Origin& origin = parcel.batch.origin;
    out.trace(Event::origin_forked, origin.node.prefix(), parcel.batch.first);
    freeze(origin, out);
    out.persist(Table::forks, key_of(parcel.batch.dot_of(0)), parcel.sealed());
}

// The caller wakes the batches that wait for this origin.
void Store::freeze(const Origin& origin, Effects& out) {
    origins_.freeze(origin, out);
    waiting_.drop(origin);
    applied_lately_.clear();  // what comes again of a frozen origin is no duplicate
    pulls_.forget(origin);
}

void Store::apply(const Parcel& parcel, const Step& step) {
    STARLING_ASSERT(!open_);  // I6: the open batch would be stored without this dependency
    const Batch& batch = parcel.batch;
    const std::uint64_t origin = batch.origin.node.prefix();
    if (clock_.observe(batch.time, step.now.wall) == Observed::too_far_ahead) {
        step.out.trace(Event::clock_ahead, origin, batch.time.ms() - wall_ms(step.now.wall));
    }
    keep(parcel, step.out);
    std::uint64_t first = batch.first;
    for (const Section& section : batch.sections) {
        take_effect(section, batch, first, Cause::remote, step);
        first += section.operations.size();
    }
    events_.keep_end(step.out);
    step.out.trace(Event::batch_applied, origin, batch.first, batch.operations(),
                   batch.origin.boot.value);
    if (parcel.freshness == Freshness::live) forward(parcel, step.links, step.out);
    confirm(parcel, step.out);
}

// In the log, and as this node's knowledge of the origin.
void Store::keep(const Parcel& parcel, Effects& out) {
    const Batch& batch = parcel.batch;
    out.persist(Table::batches, key_of(batch.dot_of(0)), parcel.sealed());
    pieces_.keep(batch, out);
    if (indexes_history_) add_to_history(batch, volumes_.current(), out);
    volumes_.note(batch.origin);
    origins_.advance(batch, parcel.chain, parcel.size(), out);
    applied_lately_.insert(parcel.signature, batch.origin.node);
    pulls_.moved(batch.origin, batch.last(), parcel.freshness);
    if (!batch.retired.empty()) end_origins(batch, out);
}

void Store::take_effect(const Section& section, const Batch& batch, std::uint64_t first,
                        Cause cause, const Step& step) {
    Dot dot{batch.origin, first};
    const bool is_remote = cause == Cause::remote;
    const bool repeats = is_remote && commits_.repeats && commits_.repeats(section, step.out);
    const std::size_t changes_before = changes_.size();
    const Stamp stamp{
        batch.time,
        std::make_shared<const Author>(Author{section.agent, section.reason, section.trace}),
        cause};
    const auto known =
        cause == Cause::write ? std::nullopt : first_publication(section, batch.time);
    for (const Operation& operation : section.operations) {
        if (operation.type != Type::event) {
            if (STARLING_MUTANT(115, true, false)) join_key(operation.key, step.out);
            const auto amended =
                is_remote ? twins_.amended(operation, dot, repeats, values_) : std::nullopt;
            values_.apply(amended ? *amended : operation, dot, stamp, step.out, changes_);
        } else {
            const HybridTime behind = latest_of(batch.origin);
            std::optional event(StoredEvent{dot, batch.time, operation.key, operation.value,
                                            section.agent, section.reason, section.trace,
                                            section.idempotency_key,
                                            behind > batch.time ? behind : HybridTime{}});
            if (!known) {
                events_.add(*event, step.out);
            } else {
                const auto later = std::span(section.operations).subspan(dot.counter - first + 1);
                // A group must read the twin before it delivers the first one, as for a late event.
                event = hidden_twin(std::move(*event), later, *known);
                if (event) events_.add_late(*event, step.out);
            }
        }
        ++dot.counter;
    }
    if (changes_.size() > changes_before) changes_.back().ends_batch = true;
    --dot.counter;
    given_ids_.note(section, dot, step.now.wall, step.out, batch.time.ms());
}

void Store::forward(const Parcel& parcel, std::span<const NodeId> links, Effects& out) {
    targets_.clear();
    for (const NodeId& link : links) {
        if (link != parcel.from && link != parcel.batch.origin.node) targets_.push_back(link);
    }
    out.send_all(targets_, Batches{parcel.freshness, {parcel.whole()}, parcel.volatile_write});
}

// Applies what waited for `advanced`, which moved or never will again, and what waited for that.
void Store::wake(const Origin& advanced, const Step& step) {
    std::vector<Origin> moved{advanced};
    while (!moved.empty()) {
        const Origin next = moved.back();
        moved.pop_back();
        for (const Origin& candidate : waiting_.candidates(next)) {
            if (advance_waiting(candidate, step)) moved.push_back(candidate);
        }
    }
}

// Applies the earliest waiting batch of an origin, or freezes the origin on it; false when it has
// to wait on, or there is none.
bool Store::advance_waiting(const Origin& origin, const Step& step) {
    const Head* head = origins_.find(origin);
    const std::uint64_t here = origins_.counter_of(origin);
    while (const Parcel* parcel = waiting_.front(origin)) {
        if (parcel->batch.last() > here) break;
        STARLING_PROBE(parked_came_otherwise);
        waiting_.pop(origin);  // came again by another way and was applied
    }
    const Parcel* parcel = waiting_.front(origin);
    if (parcel == nullptr || parcel->batch.first > here + 1) return false;
    if (parcel->batch.first <= here || !follows(parcel->batch, head)) {
        freeze(waiting_.pop(origin), step.out);
        return true;
    }
    if (const auto missing = origins_.missing(parcel->batch)) {
        STARLING_PROBE(parked_waits_on);
        pulls_.want(missing->origin, missing->counter, parcel->from);
        waiting_.block(origin, missing->origin);
        return false;
    }
    if (awaits_volatile(*parcel, step)) return false;
    STARLING_PROBE(parked_applied);
    apply(waiting_.pop(origin), step);
    return true;
}

}  // namespace starling::crdt
