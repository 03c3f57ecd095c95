// The strict record of a schedule, and the rules by which it changes.
//
//   due time ──advance──> skipped | missed | pending ──offer, then settle──> last task | missed
//
// Invariants:
//   I1  The write that moves `handled_ms` past a due time also counts it or makes it pending,
//       so each due time is decided once. Only resume() moves it back, out of the future.
//   I2  Settling a key that is not pending changes nothing.
//
// Values and pure functions, thread safe.
#pragma once

#include "features/schedules/calls.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace starling::node {

inline constexpr std::size_t schedules_max = 1024;

// A task that has been decided on, and may or may not have been offered.
struct PendingRun {
    std::string key;
    std::uint64_t since_ms = 0;

    STARLING_FIELDS(key, since_ms)
};

// A manual run that a task step has started.
struct RunOfStep {
    std::string id;             // of the request
    std::uint64_t time_ms = 0;  // in the key of the run's task

    STARLING_FIELDS(id, time_ms)
};

struct ScheduleRecord {
    ScheduleSpec spec;
    bool paused = false;
    std::uint64_t handled_ms = 0;       // every due time up to this one has been decided
    std::vector<PendingRun> pending{};  // more than one only with manual runs
    std::string last_task{};
    std::uint64_t runs = 0;
    std::uint64_t skipped = 0;
    std::uint64_t missed = 0;
    std::string error{};
    std::vector<RunOfStep> runs_of_steps{};  // the latest ones

    STARLING_FIELDS_LATER((spec, paused, handled_ms, pending, last_task, runs, skipped, missed,
                           error),
                          runs_of_steps)

    // Nothing while it is paused.
    [[nodiscard]] std::optional<std::uint64_t> next_ms() const;
    [[nodiscard]] ScheduleInfo info() const;

    // Whether the next task must wait for the end of `last_task`.
    [[nodiscard]] bool excludes_overlap() const;

    // Whether it is too late to offer a pending task that no replica knows.
    [[nodiscard]] bool has_expired(const PendingRun& run, std::uint64_t now_ms) const;

    void redefine(const ScheduleSpec& wanted, std::uint64_t now_ms);
    // The time may be later than `now_ms` by `doubt_ms`.
    void resume(std::uint64_t now_ms, std::uint64_t doubt_ms);

    // Decides the next due time, or after an outage all up to `now_ms`.
    void advance(std::uint64_t now_ms, bool overlaps);

    // Makes a manual run pending. `finished` is a task that is known to have ended.
    // Error: schedule_busy.
    [[nodiscard]] std::optional<Error> add_run(const PendingRun& run, const std::string& finished);

    // Ends a pending run. Without a `refusal`, its task exists.
    void settle(const std::string& key, const std::optional<std::string>& refusal);
};

[[nodiscard]] TaskOffer scheduled_offer(const ScheduleSpec& spec, const std::string& key);

// schedule_malformed, and for the spec also the errors of an invalid offer.
[[nodiscard]] std::optional<Error> fault_in_schedule_name(const std::string& name);
[[nodiscard]] std::optional<Error> fault_in_schedule(const ScheduleSpec& spec);

[[nodiscard]] Error schedule_missing(const std::string& name);

}  // namespace starling::node
