// Calls about the builds that own tasks (starling/task_build.hpp).
//
// Values, thread safe.
#pragma once

#include "node/calls/work.hpp"
#include <starling/task_build.hpp>

#include <string>

namespace starling {

STARLING_DESCRIBE(Acceptance, task, skill, differences, from, to, afresh)
STARLING_DESCRIBE(AcceptedBuild, to, agent, from, tasks)
STARLING_DESCRIBE(AcceptedTasks, skill, tasks, builds, partial)
STARLING_DESCRIBE(StrandedGroup, skill, tasks, builds, command, message)
STARLING_DESCRIBE(StrandedTasks, items, partial)
STARLING_DESCRIBE(HeldCall, name, kind, differs, key_read)
STARLING_DESCRIBE(HeldCalls, calls, unreached, settled)
STARLING_DESCRIBE(AdmitReport, counts, admitted, stop)

}  // namespace starling

namespace starling::node {

struct TasksAcceptAsk {
    static constexpr Call call{475, Effect::some, Repeat::admin, Values::small, Causes::none};
    using Answer = AcceptedTasks;

    Acceptance acceptance{};

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(acceptance)
};

struct StrandedTasksAsk {
    static constexpr Call call{476, Effect::none};
    using Answer = StrandedTasks;

    std::string skill{};
    WorkerCode worker{};

    STARLING_FIELDS(skill, worker)
};

struct CallsAdmitAsk {
    static constexpr Call call{477, Effect::none};
    using Answer = AdmitReport;

    Award award;
    HeldCalls held{};

    STARLING_FIELDS(award, held)
};

}  // namespace starling::node
