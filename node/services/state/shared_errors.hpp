// The errors of writes to shared keys: version_needs_register and copies_missing.
//
// Pure functions, thread safe.
#pragma once

#include "node/calls/state.hpp"

#include <cstdint>
#include <string>

namespace starling::node {

[[nodiscard]] inline Error version_needs_strict(const WriteStep& step) {
    return {ErrorCode::invalid, "version_needs_register",
            "'" + step.key +
                "' is a shared key and does not support version checks, because nodes can write it "
                "concurrently",
            "starling register cas " + step.key + " VALUE --if-version " + *step.if_version +
                ", or make its prefix strict: starling help apply",
            Changed::no};
}

[[nodiscard]] inline Failed not_enough_copies(std::uint64_t counter, std::uint64_t wanted) {
    return {Error{ErrorCode::unknown, "copies_missing",
                  "the write is durable on this node, but was not acknowledged by " +
                      std::to_string(wanted) + " nodes in time",
                  "replication continues in the background (version " + std::to_string(counter) +
                      "); repeating the write applies it twice, unless both have the same id",
                  Changed::yes}};
}

}  // namespace starling::node
