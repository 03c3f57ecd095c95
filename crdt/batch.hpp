// A batch holds what its node wrote in one turn: sections under one signature, chained by hashes.
//
//   body    everything but the signature; its hash is the chain's new head
//   sealed  [body, signature over the head]: what the log keeps as it came
//   pieces  values of more than value_in_batch bytes: they travel behind the signature, the body
//           names their hashes, and the log may lose them earlier than the batch
//
//   section = one write of a program, with its author and its reason: takes effect as a whole
//
//   batch 1 <──previous── batch 2 <──previous── batch 3        dots: 1..3    4    5..9
//      ^ names the origin that its node had before, and where that one ended
//
// Invariants:
//   I1  Dots of a batch are first .. last(), one per operation, through all sections; a batch
//       without operations takes one.
//   I2  A node that has delivered a batch has delivered `deps`, `lineage`, every dot that the
//       batch's operations end, and all of the origins that it retires.  Excepted are dots of an
//       origin that forked: missing ones never come.
//
// Values: thread safe to read.
#pragma once

#include "base/codec.hpp"
#include "base/crypto.hpp"
#include "base/hlc.hpp"
#include "crdt/dot.hpp"
#include "crdt/operation.hpp"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace starling::crdt {

inline constexpr std::string_view batch_domain = "starling/v1/batch";

// How far a node has an origin.
struct HeadEntry {
    Origin origin;
    std::uint64_t counter = 0;
    std::uint64_t chain = 0;  // first eight bytes of the chain's head: a hint, never evidence

    friend bool operator==(const HeadEntry&, const HeadEntry&) = default;
};

struct Section {
    std::string agent;
    std::string reason;
    std::string trace;
    std::string idempotency_key;  // empty for none
    std::uint64_t copies = 1;     // above 1 the writer waits to hear of that many durable copies
    std::vector<Operation> operations;

    void encode(Writer& out, OriginTable& origins) const;
    static Section decode(Reader& in, const OriginTable& origins);

    friend bool operator==(const Section&, const Section&) = default;
};

struct Batch {
    Origin origin;
    std::uint64_t first = 1;
    HybridTime time;
    Hash256 previous;            // head of the chain before; for the first batch that of `lineage`
    std::vector<Dot> deps;       // what changed at the writer since the batch before
    std::optional<Dot> lineage;  // first batch only: the node's origin before this one, and its end
    std::vector<Section> sections;
    // Earlier origins of the node, ascending, and where they ended: whoever applies this batch has
    // all of them, and drops their entries (retirement.hpp).  Such a batch has no sections.
    std::vector<HeadEntry> retired{};
    // Level 16. Set only if `time` is not above the rank of every batch that the writer had
    // applied, which takes clocks that are more than a minute apart.
    HybridTime order{};

    // It exceeds the rank of every batch that this one follows, whatever the clocks say.
    [[nodiscard]] HybridTime rank() const { return std::max(time, order); }

    // Of all sections.
    [[nodiscard]] std::size_t operations() const;

    [[nodiscard]] std::uint64_t last() const {
        return first + std::max<std::uint64_t>(operations(), 1) - 1;
    }

    [[nodiscard]] Dot dot_of(std::size_t operation) const { return {origin, first + operation}; }

    [[nodiscard]] bool has_event() const;

    // The most that one of its writers waits for.
    [[nodiscard]] std::uint64_t copies() const;

    // Values of the operations that name a piece, in order.  False, and nothing changed for the
    // caller to use, unless they are exactly those.
    [[nodiscard]] bool attach(std::span<const ByteView> pieces);

    // visit(section, operation, dot) for each, in order.
    template <class Visit>
    void each_operation(const Visit& visit) const {
        Dot dot{origin, first};
        for (const Section& section : sections) {
            for (const Operation& operation : section.operations) {
                visit(section, operation, dot);
                ++dot.counter;
            }
        }
    }

    // How many origins besides its own stand in it.
    [[nodiscard]] std::size_t origins_named() const;

    void encode(Writer& out) const;
    static bool decode(Reader& in, Batch& out);

    friend bool operator==(const Batch&, const Batch&) = default;
};

// A view: its bytes live as long as the frame they came in.
struct SealedBatch {
    ByteView body;
    Signature signature;
    std::vector<ByteView> pieces{};
    bool lacks_pieces = false;  // they lie elsewhere, or are gone

    void encode(Writer& out) const;
    static bool decode(Reader& in, SealedBatch& out);
};

// The head of the chain after this body.
[[nodiscard]] Hash256 chain_of(ByteView body);

[[nodiscard]] SealedBatch sealed(const SigningKey& key, ByteView body, const Hash256& chain);

}  // namespace starling::crdt
