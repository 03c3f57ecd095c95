// Compares a consumer's options with the group that it wants to join.
//
// Errors: group_differs. Pure function, thread safe.
#pragma once

#include "node/services/groups/records/group_records.hpp"
#include <starling/error.hpp>
#include <starling/group.hpp>

#include <optional>
#include <string>

namespace starling::node {

[[nodiscard]] inline std::optional<Error> difference(const GroupRecord& group,
                                                     const GroupOptions& options) {
    if (options.type == group.type && options.ordered == group.ordered) return std::nullopt;
    const std::string what = options.type != group.type
                                 ? " handles events of " + group.type + ", not of " + options.type
                             : group.ordered ? " is ordered, but this consumer is not"
                                             : " is unordered, but this consumer is ordered";
    return Error{ErrorCode::conflict, "group_differs", "the group " + options.group + what,
                 "use another group name, or delete the group with starling group rm", Changed::no};
}

}  // namespace starling::node
