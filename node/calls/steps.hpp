// Calls about the steps and waits of a running task (starling/task_wait.hpp).
//
// Values, thread safe.
#pragma once

#include "features/questions/calls.hpp"
#include "node/calls/limits.hpp"
#include "node/calls/votes.hpp"
#include "node/calls/work.hpp"
#include <starling/task_wait.hpp>

#include <optional>
#include <string>
#include <vector>

namespace starling {

STARLING_DESCRIBE(TaskReservation, limit, amount, unit, agent)
STARLING_DESCRIBE_LATER(TaskWait, (name, kind, duration, types, subject, since_ms, question, task),
                        inherits_priority, key, reservation, motion)
STARLING_DESCRIBE(TaskCharge, limit, amount, id)
STARLING_DESCRIBE(StoppedSettlement, limit, id, spent, after_stop)
STARLING_DESCRIBE(TaskLock, key, holder, since_ms, waiting, next)
STARLING_DESCRIBE(TaskLockPage, locks, more, last)
STARLING_DESCRIBE(AwaitOptions, idle, timeout)
STARLING_DESCRIBE(WaitReport, counts, steps)

template <>
inline constexpr std::size_t most_listed<RefusedCall> = 2 * limits::page_items;

STARLING_DESCRIBE(RefusedCall, name, error)
STARLING_DESCRIBE(BeginReport, counts, suspend, keys, steps, refused, struck)
STARLING_DESCRIBE(RequeuedTasks, tasks, count)
STARLING_DESCRIBE(WokenTasks, tasks, more, last)

}  // namespace starling

namespace starling::node {

struct CallsBeginAsk {
    static constexpr Call call{487, Effect::kept, Repeat::worker, Values::large, Causes::none};
    static constexpr std::size_t value_max = limits::large_value_bytes;
    using Answer = BeginReport;

    Award award;
    std::vector<std::string> steps{};
    std::vector<TaskWait> waits{};
    RunChoices choices{};

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(award, steps, waits, choices)
};

struct StepRecordAsk {
    static constexpr Call call{480, Effect::kept, Repeat::worker, Values::small, Causes::none};
    static constexpr std::size_t value_max = limits::large_value_bytes;
    using Answer = TaskReport;

    Award award;
    std::string step;
    Value value;
    std::optional<RunChoices> choices{};
    Duration took{};
    bool repeatable = false;

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS_LATER((award, step, value), choices, took, repeatable)
};

struct TaskSaveAsk {
    static constexpr Call call{481, Effect::kept, Repeat::worker, Values::small, Causes::none};
    static constexpr std::size_t value_max = limits::large_value_bytes;
    using Answer = TaskReport;

    Award award;
    Value value;
    std::optional<RunChoices> choices{};

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS_LATER((award, value), choices)
};

struct WaitOpenAsk {
    static constexpr Call call{482, Effect::kept, Repeat::worker, Values::large, Causes::none};
    static constexpr std::size_t value_max = limits::large_value_bytes;
    using Answer = WaitReport;

    Award award;
    TaskWait wait;
    std::optional<RunChoices> choices{};

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS_LATER((award, wait), choices)
};

struct WaitsAwaitAsk {
    static constexpr Call call{483, Effect::some, Repeat::worker, Values::small, Causes::none};
    using Answer = WaitReport;

    Award award;
    std::vector<std::string> names;
    AwaitOptions options{};
    std::optional<RunChoices> choices{};

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS_LATER((award, names, options), choices)
};

// With `wait`, that is opened first and counts as one of `names`.
struct TaskSuspendAsk {
    static constexpr Call call{484, Effect::some, Repeat::worker, Values::large, Causes::none};
    static constexpr std::size_t value_max = limits::large_value_bytes;
    using Answer = TaskReport;

    Award award;
    std::vector<std::string> names;
    std::optional<TaskWait> wait{};
    std::optional<RunChoices> choices{};

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS_LATER((award, names, wait), choices)
};

struct TaskChargeAsk {
    static constexpr Call call{282, Effect::some, Repeat::again, Values::small, Causes::none};
    using Answer = Done;

    Award award;
    TaskCharge charge{};
    bool only_checks = false;  // whether the limit is spent

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(award, charge, only_checks)
};

struct StoppedSettleAsk {
    static constexpr Call call{283, Effect::some, Repeat::worker, Values::small, Causes::none};
    using Answer = Done;

    Award award;
    StoppedSettlement settlement{};

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(award, settlement)
};

struct GraphRequeueAsk {
    static constexpr Call call{485, Effect::kept, Repeat::admin, Values::small, Causes::none};
    using Answer = RequeuedTasks;

    std::string task;
    std::string from_step{};

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS_LATER((task), from_step)
};

// It names a task, or else a skill.
struct TaskWakeAsk {
    static constexpr Call call{497, Effect::some, Repeat::admin, Values::small, Causes::none};
    using Answer = WokenTasks;

    std::optional<std::string> task{};
    std::string skill{};
    std::string after{};

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(task, skill, after)
};

struct TaskLocksAsk {
    static constexpr Call call{495, Effect::none};
    using Answer = TaskLockPage;

    std::string prefix;
    std::string after{};

    STARLING_FIELDS(prefix, after)
};

}  // namespace starling::node
