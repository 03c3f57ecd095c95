// The steps that a scenario takes while it runs, and the links that they have cut.
//
//   step ──Links::cut──> a partition of two hosts, without an end ──Links::heal──> lifted
//
// Invariants:
//   I1  A link has at most one cut of the steps at a time.
//   I2  The cuts are not part of the plan: the same steps make them again when it is replayed.
//
// Not thread safe.
#pragma once

#include "sim/agents/witness.hpp"
#include "sim/plan/plan.hpp"
#include <starling/error.hpp>
#include <starling/sim_links.hpp>
#include <starling/sim_view.hpp>

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

namespace starling::sim {

struct LinkStep {
    Duration period{};
    std::function<void(const agents::View& view, agents::Links& links)> take;
    Duration due{};
};

class Steering {
public:
    static constexpr Duration period_min = std::chrono::milliseconds{1};

    // World::inject and World::lift.
    struct Levers {
        std::function<std::uint32_t(Fault cut)> inject;
        std::function<void(std::uint32_t number)> lift;
    };

    Steering(std::vector<LinkStep> steps, const Plan& plan, Levers levers);

    // Duration::max() without steps.
    [[nodiscard]] Duration next_time() const;

    // Takes the steps that are due at the witness's time. Error: nodes_out_of_range.
    [[nodiscard]] Result<void> step(const Witness& witness);

    // The end of the plan's faults and of the cuts so far; nothing while a link is cut.
    [[nodiscard]] std::optional<Duration> healed_at() const;

    void cut(std::uint32_t one, std::uint32_t other);
    void heal(std::uint32_t one, std::uint32_t other);
    void narrow(std::uint32_t one, std::uint32_t other, std::uint32_t byte_rate);

private:
    using Link = std::pair<std::uint32_t, std::uint32_t>;  // the lower host first

    bool check_link(const Link& link);

    std::vector<LinkStep> steps_;
    std::uint32_t nodes_;
    Levers levers_;
    std::map<Link, std::uint32_t> cuts_;  // and the numbers of their faults
    std::map<Link, std::pair<std::uint32_t, std::uint32_t>> rates_;  // the rate, and its fault
    Duration now_{};
    Duration healed_at_;
    std::optional<std::uint32_t> unknown_host_;
};

}  // namespace starling::sim
