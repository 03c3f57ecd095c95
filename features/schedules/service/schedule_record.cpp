#include "features/schedules/service/schedule_record.hpp"

#include "base/characters.hpp"
#include "base/mutant.hpp"
#include "crdt/operation.hpp"
#include "node/kit/clock_steps.hpp"
#include "node/kit/reserved.hpp"
#include "node/kit/schedule_times.hpp"
#include "node/services/tasks/task_values.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr std::size_t schedule_name_bytes = 200;
constexpr std::size_t schedule_payload_bytes = 32 * 1024;
constexpr std::size_t schedule_error_bytes = 512;
constexpr std::size_t pending_runs_max = 64;
// A due time that is at most this late is no outage: it is the time in which voters take over.
constexpr std::uint64_t schedule_lateness_ms = 10'000;
// After a day the replicas forget a finished task, and offering its key would run it again.
constexpr std::uint64_t task_key_retained_ms = 24 * 3'600'000;

std::uint64_t catch_up_ms(const ScheduleSpec& spec) {
    return std::max(static_cast<std::uint64_t>(count_ms(spec.catch_up)), schedule_lateness_ms);
}

}  // namespace

std::optional<std::uint64_t> ScheduleRecord::next_ms() const {
    if (paused) return std::nullopt;
    const auto times = ScheduleTimes::of(spec);
    return times ? times->next_after(handled_ms) : std::nullopt;
}

ScheduleInfo ScheduleRecord::info() const {
    return {.spec = spec,
            .paused = paused,
            .next_ms = next_ms().value_or(0),
            .last_ms = due_time_in_key(last_task),
            .last_task = last_task,
            .runs = runs,
            .skipped = skipped,
            .missed = missed,
            .error = error};
}

bool ScheduleRecord::excludes_overlap() const {
    return spec.overlap == ScheduleOverlap::skip && !last_task.empty();
}

bool ScheduleRecord::has_expired(const PendingRun& run, std::uint64_t now_ms) const {
    return now_ms > run.since_ms + std::min(catch_up_ms(spec), task_key_retained_ms);
}

void ScheduleRecord::redefine(const ScheduleSpec& wanted, std::uint64_t now_ms) {
    const bool has_same_times = spec.cron == wanted.cron && spec.every == wanted.every &&
                                spec.zone.rule == wanted.zone.rule;
    if (!has_same_times) handled_ms = std::max(handled_ms, now_ms);
    ScheduleSpec by_same_agent = wanted;
    by_same_agent.agent = spec.agent;
    if (encoded(ScheduleSetAsk{by_same_agent}) != encoded(ScheduleSetAsk{spec})) spec = wanted;
}

void ScheduleRecord::resume(std::uint64_t now_ms, std::uint64_t doubt_ms) {
    if (has_moved_ahead(handled_ms, now_ms + doubt_ms)) handled_ms = now_ms + doubt_ms;
    if (paused) handled_ms = std::max(handled_ms, now_ms);
    paused = false;
}

void ScheduleRecord::advance(std::uint64_t now_ms, bool overlaps) {
    const auto times = ScheduleTimes::of(spec);
    std::uint64_t due = next_ms().value_or(UINT64_MAX);
    if (!times || due > now_ms) return;
    if (now_ms - due > STARLING_MUTANT(470, schedule_lateness_ms, 0)) {
        due = times->latest(handled_ms, now_ms);
        missed += times->count(handled_ms, now_ms) - 1;
    }
    handled_ms = due;
    if (now_ms - due > catch_up_ms(spec)) {
        ++missed;
    } else if (overlaps) {
        ++skipped;
    } else {
        pending.push_back({scheduled_key(spec.name, due, false), now_ms});
    }
}

std::optional<Error> ScheduleRecord::add_run(const PendingRun& run, const std::string& finished) {
    const bool is_added = std::ranges::count(pending, run.key, &PendingRun::key) > 0;
    if (is_added || last_task == run.key) return std::nullopt;
    const bool overlaps =
        spec.overlap == ScheduleOverlap::skip && (!pending.empty() || last_task != finished);
    if (!overlaps && pending.size() < pending_runs_max) {
        pending.push_back(run);
        return std::nullopt;
    }
    const std::string& task = pending.empty() ? last_task : pending.back().key;
    return Error{ErrorCode::conflict, "schedule_busy",
                 overlaps ? "the schedule skips overlaps, and its task " + task + " is unfinished"
                          : "64 runs of the schedule are still being offered",
                 "wait for it, or see starling task show " + shell_word(task), Changed::no};
}

void ScheduleRecord::settle(const std::string& key, const std::optional<std::string>& refusal) {
    if (std::erase_if(pending, [&](const PendingRun& run) { return run.key == key; }) == 0) return;
    error = shortened(refusal.value_or(""), schedule_error_bytes);
    ++(refusal ? missed : runs);
    if (!refusal) last_task = key;
}

TaskOffer scheduled_offer(const ScheduleSpec& spec, const std::string& key) {
    return {.skill = spec.skill,
            .payload = spec.payload,
            .key = key,
            .priority = spec.priority,
            .deadline = spec.deadline,
            .run_limit = spec.run_limit,
            .attempts = spec.attempts,
            .agent = spec.agent,
            .require = spec.require,
            .prefer = spec.prefer,
            .source = key};
}

std::optional<Error> fault_in_schedule_name(const std::string& name) {
    if (name.starts_with(reserved_prefix)) {
        return schedule_malformed("schedule names that begin with starling/ are reserved",
                                  "use the name alone, such as nightly")
            .value();
    }
    const bool is_text = first_broken(name) == std::string::npos;
    if (name.size() <= schedule_name_bytes && crdt::is_key(name) && is_text) return std::nullopt;
    return schedule_malformed(
               "'" + printable(shortened(name, schedule_name_bytes)) +
                   "' is not a valid schedule name",
               "use 1 to 200 bytes of UTF-8, without control characters or empty parts between '/'")
        .value();
}

std::optional<Error> fault_in_schedule(const ScheduleSpec& spec) {
    if (auto fault = fault_in_schedule_name(spec.name)) return fault;
    if (const auto times = ScheduleTimes::of(spec); !times) return times.error();
    if (spec.catch_up < Duration{0} || spec.catch_up > schedule_duration_max) {
        return schedule_malformed("catch_up is " + std::to_string(count_ms(spec.catch_up)) + " ms",
                                  "use 0 to 366 days")
            .value();
    }
    if (spec.agent.size() > limits::name_bytes) {
        return schedule_malformed(
                   "the agent's name has " + std::to_string(spec.agent.size()) + " bytes",
                   "shorten it to 256 bytes")
            .value();
    }
    if (const std::size_t size = value_bytes(spec.payload).size(); size > schedule_payload_bytes) {
        return schedule_malformed(
                   "the payload has " + std::to_string(size) + " bytes; a schedule holds 32 KiB",
                   "store the data under a key, and pass that key")
            .value();
    }
    const auto task = spec_of(scheduled_offer(spec, {}));
    if (!task) return task.error();
    const auction::SpecFault fault = auction::fault_of(*task);
    if (fault == auction::SpecFault::none) return std::nullopt;
    return invalid_offer(fault).error;
}

Error schedule_missing(const std::string& name) {
    return {ErrorCode::not_found, "schedule_missing", "there is no schedule '" + name + "'",
            "starling schedule ls lists the schedules", Changed::no};
}

}  // namespace starling::node
