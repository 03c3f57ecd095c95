#include "crdt/batch.hpp"

#include "base/hash.hpp"
#include "base/limits.hpp"

#include <utility>

namespace starling::crdt {
namespace {

OriginTable table_of(const Batch& batch) {
    OriginTable origins(batch.origin);
    for (const Dot& dot : batch.deps) origins.index_of(dot.origin);
    batch.each_operation([&](const Section&, const Operation& operation, const Dot&) {
        for (const Dot& dot : operation.seen) origins.index_of(dot.origin);
    });
    return origins;
}

void encode_others(Writer& out, const OriginTable& origins) {
    out.list((origins.origins().size() - 1) * 2);
    for (std::size_t i = 1; i < origins.origins().size(); ++i) {
        write_origin(out, origins.origins()[i]);
    }
}

OriginTable decode_others(Reader& in, const Origin& own) {
    OriginTable origins(own);
    Reader items = in.list(limits::origins_per_batch * 2);
    while (items.remaining() > 0) {
        const std::size_t before = origins.origins().size();
        if (origins.index_of(read_origin(items)) != before) items.fail();  // named twice
    }
    return origins;
}

void encode_lineage(Writer& out, const std::optional<Dot>& lineage) {
    if (!lineage) {
        out.nil();
        return;
    }
    out.list(2);
    out.ordinal(lineage->origin.boot);
    out.uint(lineage->counter);
}

std::optional<Dot> decode_lineage(Reader& in, const Batch& batch) {
    if (in.shape() == Shape::nil) {
        in.nil();
        return std::nullopt;
    }
    Reader fields = in.list(2);
    Dot lineage{{batch.origin.node, fields.ordinal<Boot>()}, 0};
    lineage.counter = fields.uint(counter_max);
    // Only backwards: a lineage cannot wait for itself.
    const bool backwards = lineage.origin.boot < batch.origin.boot && lineage.counter > 0;
    if (!backwards || batch.first != 1) fields.fail();
    return lineage;
}

void encode_retired(Writer& out, const std::vector<HeadEntry>& retired) {
    out.list(retired.size() * 3);
    for (const HeadEntry& end : retired) {
        out.ordinal(end.origin.boot);
        out.uint(end.counter);
        out.uint(end.chain);
    }
}

// A node retires nobody's origins but its own, and none that may go on.
std::vector<HeadEntry> decode_retired(Reader& in, const Batch& batch) {
    std::vector<HeadEntry> retired;
    Reader items = in.list(limits::origins_retired_at_once * 3);
    Boot last{};
    while (items.remaining() > 0) {
        const auto boot = items.ordinal<Boot>();
        const std::uint64_t counter = items.uint(counter_max);
        retired.push_back({{batch.origin.node, boot}, counter, items.uint()});
        const bool ascends = last < boot && boot < batch.origin.boot;
        if (!ascends || counter == 0 || !batch.sections.empty()) items.fail();
        last = boot;
    }
    return retired;
}

// Own dots that an operation ends come before it, and a batch does not wait for its own origin.
bool looks_back(const Batch& batch) {
    const auto own = [&](const Dot& dot) { return dot.origin == batch.origin; };
    if (std::ranges::any_of(batch.deps, own)) return false;
    bool fine = true;
    batch.each_operation([&](const Section&, const Operation& operation, const Dot& own_dot) {
        const auto late = [&](const Dot& dot) { return own(dot) && dot >= own_dot; };
        if (std::ranges::any_of(operation.seen, late)) fine = false;
    });
    return fine;
}

// Up to format 3 of the journal a batch was one section, and its fields stood in the batch's list.
Section decode_only_section(Reader& in, const OriginTable& origins) {
    Section section;
    section.agent = in.text(limits::name_bytes);
    section.reason = in.text(limits::name_bytes);
    section.trace = in.text(limits::name_bytes);
    section.idempotency_key = in.text(limits::name_bytes);
    section.copies = in.uint(limits::members);
    Reader items = in.list(limits::operations_per_batch);
    while (items.remaining() > 0) section.operations.push_back(decode_operation(items, origins));
    return section;
}

}  // namespace

void Section::encode(Writer& out, OriginTable& origins) const {
    out.list(6);
    out.text(agent);
    out.text(reason);
    out.text(trace);
    out.text(idempotency_key);
    out.uint(copies);
    out.list(operations.size());
    for (const Operation& operation : operations) encode_operation(out, operation, origins);
}

Section Section::decode(Reader& in, const OriginTable& origins) {
    Reader fields = in.list();
    return decode_only_section(fields, origins);
}

std::size_t Batch::operations() const {
    std::size_t count = 0;
    for (const Section& section : sections) count += section.operations.size();
    return count;
}

bool Batch::has_event() const {
    return std::ranges::any_of(sections, [](const Section& section) {
        return std::ranges::find(section.operations, Type::event, &Operation::type) !=
               section.operations.end();
    });
}

std::uint64_t Batch::copies() const {
    std::uint64_t most = 1;
    for (const Section& section : sections) most = std::max(most, section.copies);
    return most;
}

std::size_t Batch::origins_named() const {
    return table_of(*this).origins().size() - 1;
}

void Batch::encode(Writer& out) const {
    OriginTable origins = table_of(*this);
    const bool has_order = order != HybridTime{};
    const bool has_retired = has_order || !retired.empty();
    out.list(9U + (has_retired ? 1U : 0U) + (has_order ? 1U : 0U));
    out.id(origin.node);
    out.ordinal(origin.boot);
    out.uint(first);
    out.uint(time.packed);
    out.id(previous);
    encode_others(out, origins);
    origins.encode_dots(out, deps);
    encode_lineage(out, lineage);
    out.list(sections.size());
    for (const Section& section : sections) section.encode(out, origins);
    if (has_retired) encode_retired(out, retired);
    if (has_order) out.uint(order.packed);
}

bool Batch::decode(Reader& in, Batch& out) {
    out.origin = read_origin(in);
    out.first = in.uint(counter_max - limits::operations_per_batch);
    out.time.packed = in.uint();
    out.previous = in.id<Hash256>();
    const OriginTable origins = decode_others(in, out.origin);
    out.deps = origins.decode_dots(in, limits::dependencies_per_batch);
    out.lineage = decode_lineage(in, out);
    if (in.shape() == Shape::text) {
        out.sections.push_back(decode_only_section(in, origins));
    } else {
        Reader items = in.list(limits::operations_per_batch);
        while (items.remaining() > 0) out.sections.push_back(Section::decode(items, origins));
        if (in.remaining() > 0) out.retired = decode_retired(in, out);
        if (in.remaining() > 0) out.order.packed = in.uint();
    }
    const bool fits = out.operations() <= limits::operations_per_batch;
    return in.ok() && fits && out.first > 0 && looks_back(out);
}

bool Batch::attach(std::span<const ByteView> pieces) {
    for (Section& section : sections) {
        for (Operation& operation : section.operations) {
            if (!operation.piece) continue;
            if (pieces.empty()) return false;
            operation.value = copy_of(pieces.front());
            const auto hash = std::exchange(operation.piece, std::nullopt);
            if (operation.value.size() > limits::encoded_value_bytes) return false;
            if (piece_of(operation) != hash) return false;
            pieces = pieces.subspan(1);
        }
    }
    return pieces.empty();
}

void SealedBatch::encode(Writer& out) const {
    out.list(pieces.empty() && !lacks_pieces ? 2 : 3);
    out.bytes(body);
    out.id(signature);
    if (lacks_pieces) return out.nil();
    if (pieces.empty()) return;
    out.list(pieces.size());
    for (const ByteView piece : pieces) out.bytes(piece);
}

bool SealedBatch::decode(Reader& in, SealedBatch& out) {
    out.body = in.bytes(limits::batch_bytes);
    out.signature = in.id<Signature>();
    if (in.remaining() == 0) return in.ok();
    out.lacks_pieces = in.shape() == Shape::nil;
    if (out.lacks_pieces) {
        in.nil();
        return in.ok();
    }
    Reader items = in.list(limits::operations_per_batch);
    while (items.remaining() > 0) out.pieces.push_back(items.bytes(limits::encoded_value_bytes));
    return in.ok();
}

Hash256 chain_of(ByteView body) {
    return Hasher("starling/v1/chain").add(body).finish();
}

SealedBatch sealed(const SigningKey& key, ByteView body, const Hash256& chain) {
    return {body, key.sign(batch_domain, chain.view())};
}

}  // namespace starling::crdt
