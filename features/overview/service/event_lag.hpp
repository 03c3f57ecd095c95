// The lag of consumer groups, from the reports of their consumers' nodes.
//
// Measuring it in the event log reads every event since the last measurement, which would slow a
// busy mesh. The reports suffice while all groups have consumers and keep up.
//
// Pure function, thread safe.
#pragma once

#include "features/overview/service/summary.hpp"

#include <optional>

namespace starling::node {

// Adds the lags to a list without them. Returns nothing if a group has no report, or may be late.
[[nodiscard]] std::optional<GroupList> with_reported_lags(GroupList list, const MeshSurvey& survey,
                                                          const Policy& policy);

}  // namespace starling::node
