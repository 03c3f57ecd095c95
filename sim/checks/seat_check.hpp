// The invariants that hold while the voters change.
//
// Invariants:
//   one_electorate_an_epoch  all nodes tell of the same electorate for an epoch
//   quorums_overlap          any quorum of an electorate intersects any quorum of the next one
//   keys_outlive_voters      a voter that took its seat after a task with a key was awarded never
//                            votes as if it knew only a lower epoch of that task, or none
//   voters_settle            after settles_within without a fault or a change, no seat of a running
//                            host is vacant, every voter has copied the tasks, and there are as
//                            many voters as the policy asks for, if there are enough hosts
//
// Not thread safe.
#pragma once

#include "auction/messages/messages.hpp"
#include "base/codec.hpp"
#include "sim/checks/check.hpp"
#include "sim/world/world.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>

namespace starling::sim {

class SeatCheck final : public Check {
public:
    // A spare has to be alive for 10 s.
    static constexpr Duration settles_within = std::chrono::seconds{18};

    // The world outlives it.
    SeatCheck(const World& world, Findings& findings);

    void on_traced(std::uint32_t host, const TraceRecord& record, Duration now) override;

    void on_started(std::uint32_t, Boot, Duration now) override { disturbed_at_ = now; }

    void on_fault(const Fault&, Phase, Duration now) override { disturbed_at_ = now; }

    [[nodiscard]] bool wants_words() const override { return true; }

    [[nodiscard]] bool wants_heartbeats() const override { return false; }

    void on_said(const Told& frame) override;

    [[nodiscard]] std::optional<Duration> next_time() const override { return looks_at_; }

    void on_time(Duration now) override;

private:
    struct Award {
        auction::Epoch epoch;
        std::uint64_t electorate = 0;  // the latest at that time
    };

    void on_electorate(const Told& frame, const quorum::Electorate& electorate);
    void check_overlap(const Told& frame, std::uint64_t epoch);
    void on_vote(const Told& frame, const auction::GrantAnswer& vote);
    void check_count(Duration now);

    const World& world_;
    Findings& findings_;
    Decoder decoder_;
    std::uint64_t epoch_ = 0;           // the latest that any node knows
    std::map<TaskId, Award> awards_;    // the highest of each task with a key
    std::set<std::uint32_t> copying_;   // hosts that deleted their tasks and have not copied since
    std::optional<Duration> looks_at_;  // the end of the run
    Duration disturbed_at_{};
};

}  // namespace starling::sim
