// Calls about the steps and waits of a running task (starling/task_wait.hpp).
//
// Values, thread safe.
#pragma once

#include "node/calls/questions.hpp"
#include "node/calls/work.hpp"
#include <starling/task_wait.hpp>

#include <optional>
#include <string>
#include <vector>

namespace starling {

STARLING_DESCRIBE(TaskWait, name, kind, duration, types, subject, since_ms, question, task)
STARLING_DESCRIBE(AwaitOptions, idle, timeout)
STARLING_DESCRIBE(WaitReport, counts, steps)
STARLING_DESCRIBE(RequeuedTasks, tasks, count)

}  // namespace starling

namespace starling::node {

struct StepRecordAsk {
    static constexpr Call call{480, Effect::kept};
    static constexpr std::size_t value_max = limits::large_value_bytes;
    using Answer = TaskReport;

    Award award;
    std::string step;
    Value value;

    STARLING_FIELDS(award, step, value)
};

struct TaskSaveAsk {
    static constexpr Call call{481, Effect::kept};
    static constexpr std::size_t value_max = limits::large_value_bytes;
    using Answer = TaskReport;

    Award award;
    Value value;

    STARLING_FIELDS(award, value)
};

struct WaitOpenAsk {
    static constexpr Call call{482, Effect::kept};
    static constexpr std::size_t value_max = limits::large_value_bytes;
    using Answer = WaitReport;

    Award award;
    TaskWait wait;

    STARLING_FIELDS(award, wait)
};

struct WaitsAwaitAsk {
    static constexpr Call call{483, Effect::some};
    using Answer = WaitReport;

    Award award;
    std::vector<std::string> names;
    AwaitOptions options{};

    STARLING_FIELDS(award, names, options)
};

// With `wait`, that is opened first and counts as one of `names`.
struct TaskSuspendAsk {
    static constexpr Call call{484, Effect::some};
    static constexpr std::size_t value_max = limits::large_value_bytes;
    using Answer = TaskReport;

    Award award;
    std::vector<std::string> names;
    std::optional<TaskWait> wait{};

    STARLING_FIELDS(award, names, wait)
};

struct GraphRequeueAsk {
    static constexpr Call call{485, Effect::kept};
    using Answer = RequeuedTasks;

    std::string task;

    STARLING_FIELDS(task)
};

}  // namespace starling::node
