// Clients that keep setting and reading two schedules, one of which skips overlaps, and the workers
// of their tasks. Some tasks outlast an interval, and some become dead letters.
//
// Invariants:
//   due_times_run_once      a due time has one accepted result, and its dead letter never restarts
//   due_times_are_counted   each due time is counted once, and as missed only if it is 10 s late
//   counted_runs_start      each task that a schedule has counted reaches a worker
//   schedules_keep_time     no task starts early, and no schedule stands still in a healed mesh;
//                           the error of a quorum's clocks is allowed for
//   overlaps_are_skipped    no task starts before the accepted result of an earlier one was sent
//
// Not thread safe.
#pragma once

#include "features/schedules/calls.hpp"
#include "sim/clients/worker_load.hpp"
#include "sim/plan/plan.hpp"

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

namespace starling::sim {

class ScheduleLoad final : public WorkerLoad {
public:
    ScheduleLoad(const LoadSetup& setup, const Plan& plan, Findings& findings);

    void conclude(Duration now) override;

private:
    struct Schedule {
        ScheduleSpec spec;
        std::optional<ScheduleInfo> latest;
        ScheduleInfo settled;  // was read so early that its tasks must start
        // The number of the next due time minus the counts, for each response.
        std::set<std::uint64_t> origins;
        std::map<std::uint64_t, std::set<std::string>> started;  // accepted epochs, by due time
    };

    void add_task(std::uint64_t number) override;
    void on_news(std::uint32_t host, const node::AssignmentNews& news) override;

    void drop_runs(std::uint32_t /*host*/) override {}

    void check_counts(std::uint32_t host, Schedule& schedule, const ScheduleInfo& info,
                      const std::optional<ScheduleInfo>& before);
    void finish(std::uint32_t host, Schedule& schedule, const Assignment& task);

    std::array<Schedule, 2> schedules_;
    Duration clock_error_{};
    Duration resumed_within_;
};

}  // namespace starling::sim
