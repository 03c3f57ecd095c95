// The cost of a task with its subtasks: tokens, settled amounts and time, by agent and model.
//
//   task.report_usage({.model = "gpt-5", .input_tokens = 812, .output_tokens = 64});  // in a step
//   auto cost = node.ask(starling::calls::task_cost("order-17")).wait();
//
// Invariants:
//   I1  A report counts for the agent that made it, whatever becomes of its step and its run.
//   I2  A task knows its cost for as long as it is stored, also after its steps were pruned.
//   I3  A cost that may be too low is `partial`, and says why.
//
// Values, thread safe.
#pragma once

#include <starling/export.hpp>
#include <starling/limit.hpp>
#include <starling/request.hpp>
#include <starling/task.hpp>

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

// One request to a model. Each count is at most 10^12.
struct ModelUsage {
    std::string model{};  // 1 to 256 bytes
    std::uint64_t input_tokens = 0;
    std::uint64_t output_tokens = 0;
    std::uint64_t cached_tokens = 0;  // the part of the input that came from the provider's cache
    std::chrono::nanoseconds took{};  // zero: not known
    std::string id{};  // random, and the same only if the report is repeated; or empty
};

struct ModelCost {
    std::string agent{};
    std::string model{};
    std::uint64_t requests = 0;
    std::uint64_t input_tokens = 0;
    std::uint64_t output_tokens = 0;
    std::uint64_t cached_tokens = 0;
    std::chrono::nanoseconds took{};
};

struct LimitCost {
    std::string agent{};
    std::string limit{};
    LimitAmount settled{};    // with the charges
    LimitAmount unsettled{};  // reservations whose settlement the task has not recorded
};

struct AgentCost {
    std::string agent{};
    std::uint64_t runs = 0;  // a task that resumes after a suspension begins another run
    std::chrono::nanoseconds took{};
};

// One task of the tree. Its tokens are without those of its subtasks.
struct CostedTask {
    std::string id{};
    std::string parent{};  // empty for the first one
    std::string skill{};
    TaskState state{};
    std::string worker{};             // the agent that runs it, or finished it
    std::chrono::nanoseconds took{};  // from its offer to its end, or until now
    std::uint64_t input_tokens = 0;
    std::uint64_t output_tokens = 0;
};

enum class CostGap : std::uint8_t {
    forgotten,    // a subtask of the task is not stored: it has expired, or its offer has failed
    unreachable,  // too few replicas of the task responded
    unrecorded,   // a request has no tokens, or the task is from before costs were recorded
    old_runs,     // only the last 32 attempts of the task are stored, so `agents` lacks runs
    too_large,    // the tree has too many tasks to be read in time, or too many names
};

[[nodiscard]] STARLING_EXPORT std::string_view name_of(CostGap gap);

struct MissingCost {
    std::string task{};
    CostGap why{};
};

// Each list has at most 100 entries.
struct TaskCost {
    std::string id{};
    TaskState state{};
    std::chrono::nanoseconds took{};  // from its offer to its end, or until now
    std::uint64_t tasks = 0;          // itself, and its subtasks and checks at any depth
    std::uint64_t input_tokens = 0;
    std::uint64_t output_tokens = 0;
    std::vector<ModelCost> models{};  // by agent and model
    std::vector<LimitCost> limits{};  // by agent and limit
    std::vector<AgentCost> agents{};  // by agent
    std::vector<CostedTask> tree{};   // each task is followed by its subtasks, the oldest first
    bool partial = false;             // the figures are lower bounds
    std::vector<MissingCost> missing{};
};

namespace calls {

// Adds one request to the cost of a task with a key. Call it inside the step that makes the
// request, so that a replay does not report it again. `counts` is false if the run is over; a
// cancelled task still stores the report. Errors: needs_key, usage_malformed.
[[nodiscard]] STARLING_EXPORT Request<TaskReport> report_usage(const Award& award,
                                                               const ModelUsage& usage);

// Reads up to 10,000 tasks, for up to 10 s. Errors: task_not_found, overloaded.
[[nodiscard]] STARLING_EXPORT Request<TaskCost> task_cost(const std::string& id);

}  // namespace calls
}  // namespace starling
