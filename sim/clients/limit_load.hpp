// Agents that reserve, settle and return amounts of shared limits (starling/limit.hpp).
//
// A new budget begins about every ten seconds, and is a little too small for its demand. One more
// limit has periods. Some ids are sent to two hosts.
//
// The client counts a reservation from its first grant on. It stops counting an amount as soon as
// it sends the request that frees it, so its sum is never above what the nodes must count.
//
// Invariants:
//   grants_stay_within_limits  the sum never exceeds the limit, in any period
//   limits_remember_grants     at the end, the nodes count at least this sum
//   periods_follow_clocks      periods do not begin faster than the clocks of a majority allow
//
// A disk that is rolled back can hide the grants of its last moments (docs/guides/limits.md), so
// those are excused. Not thread safe.
#pragma once

#include "node/calls/limits.hpp"
#include "sim/clients/paced_load.hpp"
#include "sim/plan/plan.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace starling::sim {

class LimitLoad final : public PacedLoad {
public:
    LimitLoad(const LoadSetup& setup, const Plan& plan, Findings& findings);

    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;
    void on_crash(std::uint32_t host) override;

    void conclude(Duration /*now*/) override {}

private:
    enum class Step : std::uint8_t { set, reserve, finish, show };

    // A call in flight, or a timer. The number is that of a budget, or of an order.
    struct Errand {
        Step step{};
        std::uint64_t number = 0;
    };

    struct Budget {
        std::string name;
        std::int64_t amount = 0;
        Duration period{};
        std::map<std::uint64_t, std::int64_t> counted{};  // by period
        std::map<std::uint64_t, std::int64_t> counted_at_survey{};
        std::int64_t excused = 0;
    };

    struct Order {
        std::uint32_t budget = 0;
        std::uint32_t host = 0;
        std::int64_t amount = 0;
        bool is_named = false;
        bool is_granted = false;
        std::uint64_t period = 0;
    };

    void work(Duration now, Clients& clients) override;
    void survey(Duration now, Clients& clients) override;

    [[nodiscard]] std::optional<Duration> next_timer() const override { return first_of(timers_); }

    void add_budget(Duration period, std::int64_t orders, Duration now);
    void add_order(std::uint64_t number, Duration now, Clients& clients);
    void run(const Errand& errand, Duration now, Clients& clients);
    void reserve(std::uint64_t number, std::uint32_t host, Clients& clients);
    void finish(std::uint64_t number, Clients& clients);
    void on_grant(std::uint64_t number, const Reservation& reservation, std::uint32_t host,
                  Duration now);
    void on_shown(const Budget& budget, const LimitState& state, std::uint32_t host, Duration now);

    std::int64_t orders_per_budget_;
    std::optional<Fault> rollback_;
    Duration hidden_by_rollback_;
    Duration clocks_ahead_{};  // how far the clocks of a majority may be
    Rng rng_;
    std::vector<Budget> budgets_;  // the first has periods
    std::vector<Order> orders_;
    std::map<CallKey, Errand> calls_;
    std::multimap<Duration, Errand> timers_;
};

}  // namespace starling::sim
