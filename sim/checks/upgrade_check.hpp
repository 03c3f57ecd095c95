// The invariants of the protocol level in a scenario with an upgrade.
//
// A host uses the second level when it adopts it, sends a frame with it, or accepts its feature.
//
// Invariants:
//   level_never_falls      a host's level does not fall in a process, and a restart does not take
//                          it below the level that was durable, unless the disk was replaced
//   level_needs_a_finish   no host uses the second level unless a finish was requested and not
//                          refused, and every member has confirmed it with the new release
//   level_precedes_data    a host has the second level before it applies a batch that was written
//                          at that level; a lying host may repeat a batch with an older header, so
//                          batches from before the end of a `repeat` fault are excused
//   old_release_stays_out  once the level is used, no member runs the old release, and that release
//                          would refuse the journal at every start; the same holds for a host that
//                          has confirmed, until a cancellation is requested
//
// Removed hosts, and hosts that the operator keeps on the new release (UpgradeLoad), need not
// confirm, and their journals need not refuse the old release.
//
// Not thread safe.
#pragma once

#include "base/codec.hpp"
#include "sim/checks/check.hpp"
#include "sim/world/world.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::sim {

class UpgradeCheck final : public Check {
public:
    UpgradeCheck(const World& world, Findings& findings);

    // What the operator did, and the responses that it received.
    void on_finish_requested() { ++possible_finishes_; }

    void on_cancel_requested() { may_be_cancelled_ = true; }

    void on_finish_refused(std::uint32_t host, Duration now);
    void on_level_used(std::uint32_t host, const char* how, Duration now);

    void on_traced(std::uint32_t host, const TraceRecord& record, Duration now) override;
    void on_started(std::uint32_t host, Boot boot, Duration now) override;
    void on_fault(const Fault& fault, Phase phase, Duration now) override;

    [[nodiscard]] bool wants_frames() const override { return true; }

    [[nodiscard]] bool wants_words() const override { return true; }

    void on_frame(const FrameSeen& frame) override;
    void on_said(const Told& frame) override;

    [[nodiscard]] std::optional<Duration> next_time() const override { return std::nullopt; }

    void on_time(Duration /*now*/) override {}

private:
    struct Member {
        std::uint8_t level = protocol;  // of the process, in the order of its trace
        std::uint8_t durable_level = protocol;
        std::uint64_t level_batch = 0;  // the batch of records that stores `level`
        bool has_confirmed = false;     // since it last ran the old release
        bool is_removed = false;
    };

    using Writer = std::pair<std::uint64_t, std::uint64_t>;  // node, boot

    void on_batch(std::uint32_t host, const TraceRecord& record, Duration now);
    void check_members(Duration now);
    [[nodiscard]] bool is_excused(std::uint32_t host) const;
    void require(bool holds, const char* invariant, Violation violation);

    const World& world_;
    Findings& findings_;
    Decoder decoder_;
    std::vector<Member> members_;
    std::map<Writer, std::uint64_t> first_new_counters_;  // of batches at the second level
    Duration repeats_until_{};
    std::uint32_t possible_finishes_ = 0;  // requested, and not refused
    bool may_be_cancelled_ = false;
    bool is_level_used_ = false;
};

}  // namespace starling::sim
