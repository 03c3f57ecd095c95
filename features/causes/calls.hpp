// The calls behind `starling why`, `map` and `audit verify`, and the start of a trace.
//
// Values, thread safe.
#pragma once

#include "node/calls/call.hpp"
#include <starling/cause.hpp>

namespace starling {

constexpr StepKind last_of(StepKind) {
    return StepKind::read;
}

constexpr StepSource last_of(StepSource) {
    return StepSource::record;
}

STARLING_DESCRIBE(LackedWrite, step, node, node_name, version, key, agent, detail, at_us)
STARLING_DESCRIBE(CauseStep, id, trace, at_us, agent, node, node_name, kind, what, subject, name,
                  others, reason, detail, causes, main, behind, lacked, source)
STARLING_DESCRIBE(SilentMember, node, name)
STARLING_DESCRIBE(WhyQuery, thing, version, limit)
STARLING_DESCRIBE(Explanation, thing, target, steps, missing, truncated, since_ms, unanswered)
STARLING_DESCRIBE(MapQuery, window)
STARLING_DESCRIBE(Influence, from, to, kind, name, count, median_us, max_us)
STARLING_DESCRIBE(AgentSteps, agent, steps)
STARLING_DESCRIBE(SharedRecords, first, second, count, keys)
STARLING_DESCRIBE(CauseMap, influences, agents, shared, steps, since_ms, truncated, unanswered)
STARLING_DESCRIBE(TraceStart, agent, reason, trace)
STARLING_DESCRIBE(TraceContext, trace, step, traceparent)
STARLING_DESCRIBE(AuditedChain, node, node_name, oldest, head, batches, since_ms)
STARLING_DESCRIBE(AuditReport, node, batches, chains, steps, steps_since_ms, steps_bytes, problems)

}  // namespace starling

namespace starling::node {

struct TraceBeginAsk {
    static constexpr Call call{360, Effect::none, Repeat::again, Values::small, Causes::carried};
    using Answer = TraceContext;

    TraceStart start;
    std::string step{};  // its id, if an HTTP client has chosen one; a repetition is harmless

    std::string& trace_field() { return start.trace; }
    STARLING_FIELDS(start, step)
};

struct WhyAsk {
    static constexpr Call call{361, Effect::none};
    using Answer = Explanation;

    WhyQuery query;

    STARLING_FIELDS(query)
};

struct CauseMapAsk {
    static constexpr Call call{362, Effect::none};
    using Answer = CauseMap;

    MapQuery query;

    STARLING_FIELDS(query)
};

struct AuditAsk {
    static constexpr Call call{363, Effect::none};
    using Answer = AuditReport;

    STARLING_NO_FIELDS
};

}  // namespace starling::node
