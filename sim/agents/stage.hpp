// One run of a plan with agents instead of the usual clients.
//
//   plan, actors, outsides, rules ──perform──> breaches, trace hash, counts, notes, figures
//
// Invariants:
//   I1  Equal settings with equal agents give equal performances.
//   I2  A run that stops at its first breach is the beginning of the whole run.
//
// Not thread safe.
#pragma once

#include "sim/agents/agent_ground.hpp"
#include "sim/agents/outside.hpp"
#include "sim/agents/rules.hpp"
#include "sim/agents/steering.hpp"
#include "sim/plan/plan.hpp"
#include <starling/sim_figures.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace starling::sim {

enum class Length : std::uint8_t { whole, to_first_breach };

// What a run gives besides its breaches. Each includes those before it.
enum class Product : std::uint8_t { verdict, figures, page };

struct Figure {
    std::string name;
    std::function<Value(const Witness&)> compute;
};

struct Stage {
    Plan plan;
    std::vector<Actor> actors;
    Outsides outsides;
    std::vector<Rule> rules;
    Length length{};
    Product product{};
    std::vector<LinkStep> steps{};
    std::vector<Figure> figures{};
    std::vector<std::pair<std::string, Duration>> latencies{};  // notes, and their targets
};

struct Performance {
    std::vector<Breach> breaches;
    std::string trace_hash;
    AgentCounts counts;
    std::uint64_t faults = 0;
    std::uint64_t looks = 0;
    std::vector<agents::Note> notes;
    agents::Figures figures{};
    std::optional<Error> bad_note{};  // the first of a latency that is not a time
    std::string page{};
};

// REQUIRES: check_plan(stage.plan), actors on its hosts. Error: nodes_out_of_range, for a link.
[[nodiscard]] Result<Performance> perform(const Stage& stage);

}  // namespace starling::sim
