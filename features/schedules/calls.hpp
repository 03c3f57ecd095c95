// Calls about schedules (starling/schedule.hpp).
//
// Values, thread safe.
#pragma once

#include "node/calls/work.hpp"
#include <starling/schedule.hpp>

#include <string>
#include <string_view>

namespace starling {

constexpr ScheduleOverlap last_of(ScheduleOverlap) {
    return ScheduleOverlap::allow;
}

STARLING_DESCRIBE(TimeZone, name, rule)
STARLING_DESCRIBE(ScheduleSpec, name, skill, payload, cron, every, zone, overlap, catch_up, agent,
                  priority, attempts, deadline, run_limit, require, prefer)
STARLING_DESCRIBE(ScheduleInfo, spec, paused, next_ms, last_ms, last_task, runs, skipped, missed,
                  error)
STARLING_DESCRIBE(SchedulePage, schedules, more, last)

}  // namespace starling

namespace starling::node {

// Of the records of schedules, and of the keys of their tasks.
inline constexpr std::string_view schedule_prefix = "starling/schedule/";

struct ScheduleSetAsk {
    static constexpr Call call{460, Effect::kept, Repeat::admin, Values::small, Causes::none};
    using Answer = ScheduleInfo;

    ScheduleSpec spec;

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(spec)
};

struct ScheduleFindAsk {
    static constexpr Call call{461, Effect::none};
    using Answer = ScheduleInfo;

    std::string name;

    STARLING_FIELDS(name)
};

struct ScheduleListAsk {
    static constexpr Call call{462, Effect::none};
    using Answer = SchedulePage;

    std::string prefix{};
    std::string after{};

    STARLING_FIELDS(prefix, after)
};

struct SchedulePauseAsk {
    static constexpr Call call{463, Effect::some, Repeat::admin, Values::small, Causes::none};
    using Answer = ScheduleInfo;

    std::string name;
    bool paused = true;  // false: resume it

    Footprint footprint() const { return {Target::record(name), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(name, paused)
};

struct ScheduleRunAsk {
    static constexpr Call call{464, Effect::kept, Repeat::once, Values::small, Causes::none};
    using Answer = TaskInfo;

    std::string name;

    Footprint footprint() const { return {Target::record(name), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(name)
};

struct ScheduleRemoveAsk {
    static constexpr Call call{465, Effect::some, Repeat::admin, Values::small, Causes::none};
    using Answer = Done;

    std::string name;

    Footprint footprint() const { return {Target::record(name), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(name)
};

}  // namespace starling::node
