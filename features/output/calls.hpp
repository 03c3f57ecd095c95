// Calls about the output of a task (starling/task_output.hpp).
//
// Values, thread safe.
#pragma once

#include "node/calls/work.hpp"
#include <starling/task_output.hpp>

#include <string>
#include <vector>

namespace starling {

STARLING_DESCRIBE(EmittedChunk, data, step, is_part, restarts)
STARLING_DESCRIBE(Emission, award, chunks, number)
STARLING_DESCRIBE(EmitReport, counts, error)
STARLING_DESCRIBE(EmitReports, items)
STARLING_DESCRIBE(OutputQuestion, id, text, options, to, is_open)
STARLING_DESCRIBE(OutputChunk, index, data, step, cursor, is_void, task, skill, agent, question,
                  failure)
STARLING_DESCRIBE(OutputPage, items, last, ended)

}  // namespace starling

namespace starling::node {

struct EmitAsk {
    static constexpr Call call{401, Effect::some, Repeat::worker, Values::small, Causes::none};
    using Answer = EmitReports;

    std::vector<Emission> runs;

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(runs)
};

struct OutputAsk {
    static constexpr Call call{402, Effect::none};
    using Answer = OutputPage;

    std::string task;
    std::string after{};
    Duration wait{};
    bool subtasks = false;

    STARLING_FIELDS_LATER((task, after, wait), subtasks)
};

}  // namespace starling::node
