// One pass over this node's disk for `starling audit verify`: first the batches, then the steps.
//
// Each batch must have its writer's signature and the hash of the batch before it, and the last
// batch of a writer must be the head that the node had when the pass began. Each chunk of steps and
// each filter must have its checksum.
//
// Invariants:
//   I1  Records that retention or a snapshot removes, before or during the pass, are no problem.
//   I2  One turn verifies at most `batches_per_turn` signatures.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "features/causes/service/step_store.hpp"
#include "node/kit/service.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>

namespace starling::node {

class Audit {
public:
    static constexpr std::size_t batches_per_turn = 64;

    // All of these outlive the audit.
    struct Sources {
        const crdt::Store& store;
        const StepStore& steps;
        const Verifier& verifier;
        const gossip::Gossip& members;
    };

    // Makes the first fetch.
    Audit(const Sources& sources, std::uint64_t tag, Effects& out);

    // Returns true if the report is complete; otherwise it has made another fetch.
    [[nodiscard]] bool advance(std::span<const FetchedRecord> records, Effects& out);

    [[nodiscard]] const AuditReport& report() const { return report_; }

private:
    enum class Phase : std::uint8_t { batches, chunks, filter };

    // The latest unbroken run of the batches of one origin.
    struct Run {
        crdt::Dot oldest{};
        std::uint64_t last = 0;
        Hash256 chain{};
        std::uint64_t batches = 0;
        std::uint64_t since_ms = 0;
    };

    void fetch_batches(ByteView first, Effects& out) const;
    void check_batch(const FetchedRecord& record);
    void check_link(const crdt::Batch& batch, const Hash256& chain);
    void check_heads();
    void check_chunks(std::span<const FetchedRecord> records);
    [[nodiscard]] bool fetch_steps(Effects& out);
    void add_problem(std::string text);

    Sources sources_;
    std::uint64_t tag_;
    crdt::HeadMap heads_;
    std::map<crdt::Origin, Run> runs_;
    Decoder outer_;
    Decoder inner_;
    Phase phase_ = Phase::batches;
    std::uint64_t segment_ = 0;
    std::uint64_t last_segment_;
    std::uint64_t chunk_ = 0;
    std::uint64_t chunks_stored_ = 0;  // of the segment, when the fetch was made
    AuditReport report_;
};

}  // namespace starling::node
