// `starling doctor` reports these findings about tasks that do not get ahead.
//
// Pure functions, thread safe.
#pragma once

#include "node/services/members/findings.hpp"

#include <vector>

namespace starling::node {

[[nodiscard]] std::vector<Finding> task_findings(const Examination& exam);

}  // namespace starling::node
