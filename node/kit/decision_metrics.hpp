// Decision latency per agent and kind, and the number of rollbacks, as any service reports them.
//
//   decisions.begin(call, DecisionKind::vote, agent, now);   // until the call's first answer
//   decisions.record(DecisionKind::award, agent, duration);  // the service measured it itself
//
// Invariants:
//   I1  Only the first `agents_max` agents since the start have histograms of their own. Later ones
//       share those of `other_agents`, so no series ever disappears or decreases.
//   I2  begin() ignores the calls between services, and a call whose caller left is not counted.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/moment.hpp"
#include "node/kit/activity.hpp"
#include <starling/status.hpp>

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

enum class DecisionKind : std::uint8_t { strict_write, act, vote, ask, award };

// Work that was begun and has to be done again. The auctions count lost attempts themselves.
enum class Rollback : std::uint8_t { event, act };

class DecisionMetrics {
public:
    static constexpr std::size_t agents_max = 64;
    static constexpr std::string_view other_agents = "(other)";

    void begin(CallId call, DecisionKind kind, const std::string& agent, BootTime now);
    // The decision is passed to a person, whose time does not count.
    void end(CallId call, BootTime now);
    void record(DecisionKind kind, const std::string& agent, Duration latency);

    void count_rollbacks(Rollback kind, std::uint64_t count);

    // The same figures and others over time, for overviews.
    [[nodiscard]] Activity& activity() { return activity_; }

    // ---- for the core
    void on_answers(const Effects& out, BootTime now);

    void on_call_ended(CallId call) { open_.erase(call); }

    void measure(Metrics& metrics, std::uint64_t lost_attempts) const;

private:
    struct Open {
        DecisionKind kind{};
        std::string agent;
        BootTime since{};
    };

    std::map<CallId, Open> open_;
    std::map<std::string, std::map<DecisionKind, std::vector<std::uint64_t>>> counts_;  // by agent
    std::array<std::uint64_t, 2> rollbacks_{};
    Activity activity_;
};

}  // namespace starling::node
