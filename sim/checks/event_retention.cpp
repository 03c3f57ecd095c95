#include "sim/checks/event_retention.hpp"

#include "base/limits.hpp"
#include "sim/plan/plan.hpp"
#include <starling/mail.hpp>

#include <algorithm>
#include <map>

namespace starling::sim {
namespace {

// The distance between the earliest and the latest offset that any wall clock has in the run.
Duration clock_spread(const Plan& plan) {
    std::map<std::uint32_t, Duration> offsets;
    Duration earliest{};
    Duration latest{};
    for (const Fault& fault : plan.faults) {
        if (fault.kind != FaultKind::step_clock) continue;
        const Duration offset = offsets[fault.host] += Duration{fault.amount};
        earliest = std::min(earliest, offset);
        latest = std::max(latest, offset);
    }
    return latest - earliest;
}

bool may_drop_events(const Plan& plan) {
    constexpr std::uint64_t room_for_all = 4ULL * 1024 * 1024;
    if (plan.disk.event_log > 0) return plan.disk.event_log < room_for_all;
    return plan.disk.history / limits::event_bytes_part < room_for_all ||
           clock_spread(plan) >= limits::events_kept / 2;
}

}  // namespace

EventRetention::EventRetention(const Plan& plan)
    : may_drop_(may_drop_events(plan)),
      may_expire_mail_(clock_spread(plan) + plan.duration >= Letter().keep) {}

void EventRetention::on_traced(std::uint32_t /*host*/, const TraceRecord& record,
                               Duration /*now*/) {
    if (record.event == Event::events_dropped) has_dropped_ = true;
}

}  // namespace starling::sim
