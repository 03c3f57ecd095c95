// Ids of events that nodes generate and never reuse. GivenIds remembers them beyond its hour, up to
// past_commits_max, because a node that was offline for longer may still bring a twin.
#pragma once

#include <string_view>

namespace starling::crdt {

inline constexpr std::string_view lasting_id_prefix = "starling-commit-";

}  // namespace starling::crdt
