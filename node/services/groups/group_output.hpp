// What a handler of a group returned, as the event that is given out.
//
// Pure functions, thread safe.
#pragma once

#include "base/moment.hpp"
#include "node/services/groups/group_records.hpp"
#include <starling/event.hpp>
#include <starling/group.hpp>

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

namespace starling::node {

// What was handled.
struct HandledEvents {
    std::string_view group;
    std::uint64_t reset = 0;
    const std::vector<std::optional<CloudEvent>>& events;  // some may be gone
};

// Its id comes from what was handled: whoever gives it out again gives out the same event.
[[nodiscard]] GroupOutput output_of(const Value& data, const HandledEvents& handled,
                                    const GroupOptions& options, WallTime now);

}  // namespace starling::node
