// When each kind of client of a plan works, and what it may have lost by the end.
//
// Pure functions, thread safe.
#pragma once

#include "sim/clients/pace.hpp"
#include "sim/plan/deadlines.hpp"
#include "sim/plan/plan.hpp"

#include <algorithm>

namespace starling::sim {

inline constexpr Duration load_from = std::chrono::seconds{2};
// Until the survey; far hosts need more.
inline constexpr Duration writes_settle = std::chrono::milliseconds{1500};
inline constexpr Duration tasks_settle = std::chrono::milliseconds{4500};
inline constexpr int hops_to_settle = 16;
inline constexpr std::uint32_t swaps_per_listing = 4;  // of the names

inline LoadSetup load_setup(const Plan& plan, std::uint32_t rate, Duration settle) {
    return {.seed = plan.seed,
            .rate = rate,
            .from = load_from,
            .until = survey_time(plan) - settle - hops_to_settle * longest_way(plan),
            .survey_at = survey_time(plan),
            .healed_at = plan.healed_at,
            .last_timeout = last_timeout(plan),
            .handled_within = handled_within(plan)};
}

// Of those who write what one disk may hold alone.
inline LoadSetup writer_setup(const Plan& plan, std::uint32_t rate, const LostWrites& lost) {
    LoadSetup setup = load_setup(plan, rate, writes_settle);
    setup.lost = &lost;
    return setup;
}

// The same if their writes lead to further work of the nodes.
inline LoadSetup slow_writer_setup(const Plan& plan, std::uint32_t rate, const LostWrites& lost) {
    LoadSetup setup = load_setup(plan, rate, tasks_settle);
    setup.lost = &lost;
    return setup;
}

inline LoadSetup publisher_setup(const Plan& plan, std::uint32_t rate, const LostWrites& lost,
                                 const EventRetention& retention) {
    LoadSetup setup = writer_setup(plan, rate, lost);
    setup.retention = &retention;
    setup.subjects = plan.load.subjects;
    return setup;
}

// A durable task that begins long after the last fault would only cost time.
inline LoadSetup step_setup(const Plan& plan, std::uint32_t rate, const LostWrites& lost,
                            const EventRetention& retention) {
    LoadSetup setup = publisher_setup(plan, rate, lost, retention);
    setup.until = std::min(setup.until, std::max(plan.healed_at + load_from, plan.duration / 2));
    return setup;
}

// Its group and its tasks need the time after the last fault to catch up.
inline LoadSetup wall_setup(const Plan& plan, const LostWrites& lost) {
    LoadSetup setup = writer_setup(plan, plan.load.walls, lost);
    setup.until = std::min(setup.until, std::max(plan.healed_at + load_from, plan.duration / 2));
    return setup;
}

// Its jobs are judged only during faults.
inline LoadSetup progress_setup(const Plan& plan) {
    LoadSetup setup = load_setup(plan, plan.load.progress, tasks_settle);
    setup.until = std::min(setup.until, plan.healed_at);
    return setup;
}

// Of those who watch what all others write.
inline LoadSetup watcher_setup(const Plan& plan) {
    return load_setup(plan, plan.load.puts + plan.load.edits, writes_settle);
}

// Whether a run is long enough for one operation.
inline bool has_room(std::uint32_t rate, const Options& options) {
    return rate > 0 && options.duration - load_from - tasks_settle >= rate_unit / rate;
}

}  // namespace starling::sim
