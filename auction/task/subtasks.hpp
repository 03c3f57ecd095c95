// How a subtask belongs to its parent, and to the tasks above that.
//
//   unfinished ──given up, or its parent is dead-lettered──> shelved ──resumed──> its next life
//
// Pure functions, thread safe.
#pragma once

#include "auction/steps/step_log.hpp"

#include <algorithm>
#include <optional>
#include <vector>

namespace starling::auction {

// The parent, in the life that last offered or resumed the subtask.
[[nodiscard]] inline std::optional<Parent> parent_of(const TaskSpec& spec) {
    auto parent = parent_in(spec.key);
    if (parent) parent->life = std::max(parent->life, spec.parent_life);
    return parent;
}

// The parent, in the life whose end stops the subtask.
[[nodiscard]] inline std::optional<Parent> owner_of(const TaskSpec& spec) {
    auto parent = parent_of(spec);
    if (parent && spec.is_requeued_alone) ++parent->life;
    return parent;
}

// The known ancestors of a task, from the root to its parent.
[[nodiscard]] inline std::vector<TaskId> lineage_of(const TaskSpec& spec) {
    std::vector<TaskId> lineage = spec.ancestors;
    if (const auto parent = parent_in(spec.key)) lineage.push_back(parent->task);
    return lineage;
}

}  // namespace starling::auction
