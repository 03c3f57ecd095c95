// Store: what local programs change.
#include "base/assert.hpp"
#include "base/probes.hpp"
#include "crdt/draft.hpp"
#include "crdt/stamped_id.hpp"
#include "crdt/store.hpp"

#include <algorithm>
#include <utility>

namespace starling::crdt {
namespace {

Result<void> fits(std::string_view what, const std::string& text) {
    if (text.size() <= limits::name_bytes) return {};
    return failure(ErrorCode::invalid, "text_too_long",
                   std::string(what) + " has " + std::to_string(text.size()) +
                       " bytes, the limit is " + std::to_string(limits::name_bytes));
}

Result<void> too_many_operations(std::size_t count) {
    return failure(ErrorCode::invalid, "too_many_operations",
                   "the batch has " + std::to_string(count) + " operations, the limit is " +
                       std::to_string(limits::operations_per_batch),
                   "split it");
}

Result<void> batch_too_large(std::size_t bytes) {
    return failure(ErrorCode::invalid, "batch_too_large",
                   "the batch takes " + std::to_string(bytes) + " bytes, the limit is " +
                       std::to_string(limits::batch_bytes),
                   "split it");
}

// A bound for its place in a batch; a dot may bring an origin of its own along.
std::size_t most_bytes_of(const Section& section) {
    constexpr std::size_t dot_bytes = 64;
    constexpr std::size_t frame_bytes = 32;
    std::size_t bytes = frame_bytes + section.agent.size() + section.reason.size() +
                        section.trace.size() + section.idempotency_key.size();
    for (const Operation& operation : section.operations) {
        bytes += frame_bytes + operation.key.size() + operation.value.size() +
                 dot_bytes * operation.seen.size();
    }
    return bytes;
}

Result<void> checked(const std::vector<Operation>& operations, const WriteInfo& info) {
    if (operations.empty()) {
        return failure(ErrorCode::invalid, "no_operations", "the batch is empty");
    }
    if (operations.size() > limits::operations_per_batch) {
        return too_many_operations(operations.size());
    }
    for (const auto& [what, text] :
         {std::pair{"the agent's name", &info.agent}, std::pair{"the reason", &info.reason},
          std::pair{"the trace id", &info.trace},
          std::pair{"the idempotency key", &info.idempotency_key}}) {
        if (auto fit = fits(what, *text); !fit) return fit;
    }
    return {};
}

}  // namespace

Result<Dot> Store::write(std::vector<Operation> operations, const WriteInfo& info,
                         std::span<const NodeId> links, Moment now, Effects& out) {
    if (auto fine = checked(operations, info); !fine) return tl::unexpected(fine.error());
    if (auto first = given(operations, info, now)) return std::move(*first);
    if (auto may = writable(info); !may) return tl::unexpected(may.error());
    if (now.correction != Duration{}) {
        // Events and expiring values get the mesh time, and a batch has only one time.
        const bool is_dated = std::ranges::any_of(operations, [](const Operation& each) {
            return each.type == Type::event || each.expires_ms != 0;
        });
        if (is_dated) seal(out);
        if (!is_dated) now.correction = {};
    }
    const Step step{links, now, out};
    if (!open_) open_batch(step);
    Draft draft(values_, {own_, next_counter()});
    for (Operation& operation : operations) {
        join_key(operation.key, out);
        if (auto added = draft.add(std::move(operation)); !added) {
            return tl::unexpected(added.error());
        }
    }
    Section section{info.agent,           info.reason, info.trace,
                    info.idempotency_key, info.copies, draft.take()};
    if (auto fits = make_room(section, info.bytes_max, step); !fits)
        return tl::unexpected(fits.error());
    const std::uint64_t first = next_counter();
    if (!open_->sections.empty()) STARLING_PROBE(writes_joined);
    open_operations_ += static_cast<std::uint32_t>(section.operations.size());
    open_->sections.push_back(std::move(section));
    take_effect(open_->sections.back(), *open_, first, Cause::write, step);
    const Dot version{own_, next_counter() - 1};
    if (info.copies > 1) {
        copy_waits_.add(version.counter, info.copies, now.boot_time);
        if (!copies_due_) copies_due_ = now.boot_time + limits::copies_period;
    }
    return version;
}

// Such a write fails only if the origin is reused, and the node stops then.
void Store::clear_stale_twins(const Step& step) {
    if (!twins_.has_clears()) return;
    const WriteInfo info{"", "discards a late duplicate of a group's commit", "", ""};
    for (Operation& clear : twins_.take_clears()) {
        static_cast<void>(write({std::move(clear)}, info, step.links, step.now, step.out));
    }
    seal(step.out);
}

Error id_differs(const std::string& id, const std::string& key) {
    return {ErrorCode::conflict, "id_differs",
            "the id \"" + std::string(without_stamp(id)) +
                "\" was already used for a different write of '" + key + "'",
            "use a new id for each distinct write", Changed::no};
}

Result<std::optional<Dot>> Store::known_write(const std::vector<Operation>& operations,
                                              const WriteInfo& info, Moment now) {
    if (auto fine = checked(operations, info); !fine) return tl::unexpected(fine.error());
    for (const Operation& each : operations) {
        if (auto shape = crdt::checked(each); !shape) return tl::unexpected(shape.error());
    }
    if (auto first = given(operations, info, now)) {
        if (!*first) return tl::unexpected(first->error());
        return **first;
    }
    if (auto may = writable(info); !may) return tl::unexpected(may.error());
    return std::nullopt;
}

// Nothing: this write is new.
std::optional<Result<Dot>> Store::given(const std::vector<Operation>& operations,
                                        const WriteInfo& info, Moment now) {
    if (info.idempotency_key.empty()) return std::nullopt;
    const auto write = IdentifiedWrite::of(info.idempotency_key, operations);
    const auto first = given_ids_.find(write);
    if (!first) return std::nullopt;
    if (first->imprint != write.imprint) {
        return tl::unexpected(id_differs(info.idempotency_key, operations.front().key));
    }
    if (info.copies > 1 && first->version.origin == own_) {
        copy_waits_.add(first->version.counter, info.copies, now.boot_time);
        copies_due_ = now.boot_time;  // its holders said so before, and say it again only if asked
    }
    return first->version;
}

Result<void> Store::writable(const WriteInfo& info) const {
    if (origin_reused()) {
        return failure(ErrorCode::failed, "origin_reused",
                       "another process writes as this node: its data directory was copied or "
                       "rolled back",
                       "stop the other process and start this node again");
    }
    if (info.copies > limits::members) {
        return failure(ErrorCode::invalid, "too_many_copies",
                       std::to_string(info.copies) +
                           " replicas were requested, but a mesh has at most " +
                           std::to_string(limits::members) + " members");
    }
    if (info.copies > 1 && copy_waits_.count() >= limits::copies_waiting) {
        return failure(ErrorCode::overloaded, "too_many_waiting",
                       std::to_string(limits::copies_waiting) +
                           " writes are already waiting for replication on this node");
    }
    return {};
}

std::uint64_t Store::next_counter() const {
    return open_operations_ > 0 ? open_->first + open_operations_ : origins_.counter_of(own_) + 1;
}

Batch Store::next_batch(Moment now) {
    Batch batch;
    batch.origin = own_;
    if (const Head* head = origins_.find(own_); head != nullptr) {
        batch.first = head->counter + 1;
        batch.previous = head->chain;
    } else if (batch.lineage = origins_.lineage(); batch.lineage) {
        batch.previous = origins_.find(batch.lineage->origin)->chain;
    }
    batch.time = clock_.tick(now.mesh_time());
    if (const HybridTime seen = origins_.rank(); seen >= batch.time) {
        batch.order.packed = std::max(seen.packed, seen.packed + 1);  // a false time must not wrap
    }
    batch.deps = origins_.untold();
    return batch;
}

void Store::open_batch(const Step& step) {
    tell_dependencies(step);
    open_ = next_batch(step.now);
    open_links_.assign(step.links.begin(), step.links.end());
    open_bytes_ = 0;
}

// More dependencies than one batch holds go ahead in batches without operations.
void Store::tell_dependencies(const Step& step) {
    while (origins_.untold().size() > limits::dependencies_per_batch) {
        open_ = next_batch(step.now);
        open_->deps.resize(limits::dependencies_per_batch);
        open_links_.assign(step.links.begin(), step.links.end());
        seal_open(step.out);
    }
}

// Seals what is open when the section does not fit behind it.  On failure the section fits into no
// batch.
Result<void> Store::make_room(const Section& section, std::size_t bytes_max, const Step& step) {
    const std::size_t count = section.operations.size();
    if (count > limits::operations_per_batch) return too_many_operations(count);
    const std::size_t bytes = most_bytes_of(section);
    const bool is_first = open_->sections.empty();
    const bool fits = open_operations_ + count <= limits::operations_per_batch &&
                      open_bytes_ + bytes <= limits::joined_bytes;
    if (!is_first && !fits) {
        seal(step.out);
        open_batch(step);
    }
    if (bytes > limits::joined_bytes) {
        Parcel alone;
        alone.batch = *open_;
        alone.batch.sections.push_back(section);
        alone.body = encoded(alone.batch);
        if (alone.whole_size() > bytes_max || alone.body.size() > limits::batch_bytes ||
            alone.batch.origins_named() > limits::origins_per_batch) {
            return batch_too_large(alone.whole_size());
        }
    }
    open_bytes_ += bytes;
    return {};
}

void Store::seal(Effects& out) {
    if (open_ && open_->sections.empty()) open_.reset();  // the write that opened it failed
    if (open_) seal_open(out);
}

void Store::seal_open(Effects& out) {
    Parcel parcel;
    parcel.body = encoded(*open_);
    parcel.batch = std::move(*open_);
    open_.reset();
    open_operations_ = 0;
    parcel.chain = chain_of(parcel.body);
    parcel.signature = sealed(key_, parcel.body, parcel.chain).signature;
    parcel.freshness = reach_ == Reach::all ? Freshness::direct : Freshness::live;
    parcel.from = own_.node;
    if (const auto& last = volatile_order_.last_write(); last && parcel.batch.has_event())
        parcel.volatile_write = last->number;
    keep(parcel, out);
    events_.keep_end(out);
    out.trace(Event::batch_committed, own_.node.prefix(), parcel.batch.first,
              parcel.batch.operations(), own_.boot.value);
    open_links_.insert(open_links_.end(), other_links_.begin(), other_links_.end());
    forward(parcel, open_links_, out);
}

std::vector<Dot> Store::position(std::span<const NodeId> links, Moment now, Effects& out) {
    seal(out);
    std::vector<Dot> dots = origins_.untold();
    if (dots.size() >= limits::position_dots && !origin_reused()) {
        open_batch({links, now, out});
        seal_open(out);  // without operations
        dots = origins_.untold();
    }
    // Who may not write cannot name more: those beyond are not waited for.
    while (dots.size() >= limits::position_dots) dots.pop_back();
    if (const Head* head = origins_.find(own_); head != nullptr) {
        dots.push_back({own_, head->counter});
    } else if (const auto before = origins_.lineage(); before) {
        dots.push_back(*before);
    }
    return dots;
}

void Store::want(const Dot& dot, const NodeId& holder, Moment now, Effects& out) {
    if (has_seen(dot)) return;
    pulls_.want(dot.origin, dot.counter, holder);
    ask_on(now, out);
}

}  // namespace starling::crdt
