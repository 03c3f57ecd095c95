// Calls about the costs of tasks (starling/task_cost.hpp).
//
// Values, thread safe.
#pragma once

#include "node/calls/limits.hpp"
#include "node/calls/work.hpp"
#include <starling/task_cost.hpp>

#include <string>

namespace starling {

constexpr CostGap last_of(CostGap) {
    return CostGap::too_large;
}

STARLING_DESCRIBE(ModelUsage, model, input_tokens, output_tokens, cached_tokens, took, id)
STARLING_DESCRIBE(ModelCost, agent, model, requests, input_tokens, output_tokens, cached_tokens,
                  took)
STARLING_DESCRIBE(LimitCost, agent, limit, settled, unsettled)
STARLING_DESCRIBE(AgentCost, agent, runs, took)
STARLING_DESCRIBE(CostedTask, id, parent, skill, state, worker, took, input_tokens, output_tokens)
STARLING_DESCRIBE(MissingCost, task, why)
STARLING_DESCRIBE(TaskCost, id, state, took, tasks, input_tokens, output_tokens, models, limits,
                  agents, tree, partial, missing)

}  // namespace starling

namespace starling::node {

struct UsageReportAsk {
    static constexpr Call call{466, Effect::some, Repeat::worker, Values::small, Causes::none};
    using Answer = TaskReport;

    Award award;
    ModelUsage usage{};

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(award, usage)
};

struct TaskCostAsk {
    static constexpr Call call{467, Effect::none};
    using Answer = TaskCost;

    std::string task;

    STARLING_FIELDS(task)
};

struct TaskSpending {
    TaskCost own{};  // without its subtasks, so `tree` has one task
    std::uint64_t offered_ms = 0;
    Bytes subtasks{};  // the ids of its stored subtasks and checks, one after the other

    STARLING_FIELDS(own, offered_ms, subtasks)
};

// Between services: one task of a tree.
struct SpendingAsk {
    static constexpr Call call{468, Effect::none};
    using Answer = TaskSpending;

    std::string task;

    STARLING_FIELDS(task)
};

}  // namespace starling::node
