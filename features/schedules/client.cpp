// The requests and pure functions of include/starling/schedule.hpp.
#include "features/schedules/calls.hpp"
#include "node/client/questions.hpp"
#include "node/kit/schedule_times.hpp"

namespace starling {

std::string_view name_of(ScheduleOverlap overlap) {
    return overlap == ScheduleOverlap::allow ? "allow" : "skip";
}

Result<std::vector<std::uint64_t>> due_times(const ScheduleSpec& spec, std::uint64_t after_ms,
                                             std::uint32_t count) {
    const auto times = node::ScheduleTimes::of(spec);
    if (!times) return tl::unexpected(times.error());
    std::vector<std::uint64_t> found;
    while (found.size() < count) {
        const auto next = times->next_after(found.empty() ? after_ms : found.back());
        if (!next) break;
        found.push_back(*next);
    }
    return found;
}

std::uint64_t scheduled_ms(std::string_view task_key) {
    return node::due_time_in_key(task_key);
}

namespace calls {

Request<ScheduleInfo> set_schedule(const ScheduleSpec& spec) {
    return detail::request_of(node::ScheduleSetAsk{spec});
}

Request<ScheduleInfo> find_schedule(const std::string& name) {
    return detail::request_of(node::ScheduleFindAsk{name});
}

Request<ScheduleInfo> pause_schedule(const std::string& name) {
    return detail::request_of(node::SchedulePauseAsk{name, true});
}

Request<ScheduleInfo> resume_schedule(const std::string& name) {
    return detail::request_of(node::SchedulePauseAsk{name, false});
}

Request<TaskInfo> run_schedule(const std::string& name) {
    return detail::request_of(node::ScheduleRunAsk{name});
}

Request<Unit> remove_schedule(const std::string& name) {
    return detail::request_of(node::ScheduleRemoveAsk{name}, detail::unit);
}

Request<SchedulePage> list_schedules(const std::string& prefix, const std::string& after) {
    return detail::request_of(node::ScheduleListAsk{prefix, after});
}

}  // namespace calls
}  // namespace starling
