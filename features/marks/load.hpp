// Clients that add marks at any node, and repeat some of them under the same id. Half of the keys
// fade within seconds, and the others hardly fade during a run.
//
// Invariants, at the end of a run:
//   replicas_agree_on_marks  two nodes show the same strength, up to the decay between their clocks
//   marks_add_up             a key has no more than was added to it, and a repeated mark counts
//                            once. It has all that was acknowledged, less the decay that the length
//                            of the run and the steps of the clocks allow
//   marks_fade               a key has no more than remains after the decay since each mark
//
// The marks of a host that loses or restores its disk may be missing. Not thread safe.
#pragma once

#include "features/marks/calls.hpp"
#include "sim/clients/paced_load.hpp"
#include "sim/plan/plan.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace starling::sim {

class MarkLoad final : public PacedLoad {
public:
    MarkLoad(const LoadSetup& setup, const Plan& plan, Findings& findings);

    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;
    void on_crash(std::uint32_t host) override;
    void conclude(Duration now) override;

private:
    struct Added {
        std::uint32_t host = 0;
        node::MarkAddAsk ask;
        std::optional<Duration> repeated_after{};
        std::optional<Duration> acknowledged{};  // when
        bool may_count_twice = false;
    };

    // A node's listing, taken at some time between two readings of its wall clock.
    struct Replica {
        CallId call;
        WallTime asked{};
        std::optional<WallTime> answered{};
        std::map<std::string, std::int64_t> strengths{};

        [[nodiscard]] std::int64_t of(const std::string& key) const;
    };

    void work(Duration now, Clients& clients) override;
    void survey(Duration now, Clients& clients) override;

    [[nodiscard]] std::optional<Duration> next_timer() const override { return first_of(repeats_); }

    void add(std::uint64_t number, Duration now);
    void check_sum(std::uint64_t key, std::uint32_t host, Duration now);
    void check_agreement(std::uint64_t key, std::uint32_t host, Duration now);

    Duration clock_error_{};          // all steps, drifts and freezes of the plan together
    std::set<std::uint32_t> losers_;  // of their disks
    std::vector<Added> added_;
    std::map<CallKey, std::size_t> waiting_;
    std::multimap<Duration, std::size_t> repeats_;
    std::map<std::uint32_t, Replica> replicas_;
};

}  // namespace starling::sim
