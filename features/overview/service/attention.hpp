// Decides what in a mesh needs a person's attention, and words it.
//
// Invariants:
//   I1  Each item names its thing and a shell command, in which users' text is quoted.
//   I2  Problems come before warnings, and no kind of item crowds out the others. Of one kind,
//       the worst come first, such as the question that expires next.
//
// A pure function, thread safe.
#pragma once

#include "features/overview/service/summary.hpp"
#include <starling/overview.hpp>

#include <cstdint>

namespace starling::node {

// Also counts the troubled nodes and groups. REQUIRES: the rest of the overview is complete.
void add_attention(Overview& overview, const MeshSurvey& survey, std::uint64_t dead_tasks);

}  // namespace starling::node
