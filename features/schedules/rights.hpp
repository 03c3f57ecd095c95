// The rights that a token needs for the calls of this feature.
//
// Not thread safe.
#pragma once

#include "features/schedules/calls.hpp"
#include "node/services/tokens/rights_table.hpp"

#include <string>
#include <vector>

namespace starling::node {

// A schedule goes on offering tasks after its token has expired, so `work` is not enough.
inline void token_rule(CallCheck& check, ScheduleSetAsk& ask) {
    check.acts_as(ask.spec.agent);
    check.writes(std::string(schedule_prefix) + ask.spec.name);
}

template <AnyOfAsks<SchedulePauseAsk, ScheduleRunAsk, ScheduleRemoveAsk> Ask>
void token_rule(CallCheck& check, Ask& ask) {
    check.writes(std::string(schedule_prefix) + ask.name);
}

inline void add_schedule_rights(std::vector<RightsRow>& rows) {
    add_scoped<ScheduleListAsk>(rows, scope::read);
    add_scoped<ScheduleFindAsk>(rows, scope::read | scope::work);
    add_ruled<ScheduleSetAsk, SchedulePauseAsk, ScheduleRunAsk, ScheduleRemoveAsk>(rows);
}

}  // namespace starling::node
