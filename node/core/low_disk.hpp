// The refusals of a node while its disk is nearly full, or after it has lost its journal.
//
// Errors: disk_low, journal_missing, not_ready. Pure functions, thread safe.
#pragma once

#include "base/limits.hpp"
#include "node/kit/inputs.hpp"
#include <starling/error.hpp>

#include <optional>
#include <string>

namespace starling::node {

// REQUIRES: the disk is low, or the request would make it so.
[[nodiscard]] inline std::optional<Error> refusal_on_low_disk(const DriverHealth& health,
                                                              bool deletes) {
    if (health.is_journal_deleted) {
        return Error{
            ErrorCode::failed, "journal_missing", "the node's journal.db has been deleted or moved",
            "run starling backup before you stop the node, and then starling restore", Changed::no};
    }
    const bool may_delete = health.free_bytes >= limits::disk_floor_bytes;
    if (deletes && may_delete) return std::nullopt;
    return Error{ErrorCode::overloaded, "disk_low",
                 std::string("the disk of the data directory ") +
                     (health.is_disk_low() ? "has" : "would have") + " less than 64 MiB free",
                 may_delete
                     ? "delete keys, or free some disk space; the node resumes writes automatically"
                     : "free some disk space; the node resumes writes automatically",
                 Changed::no};
}

[[nodiscard]] inline Error refusal_on_lost_journal() {
    return {ErrorCode::overloaded, "not_ready",
            "this node's journal was lost or restored, and it has not reached its mesh since",
            "retry shortly or start another member; if none is left, run starling mesh recover",
            Changed::no};
}

}  // namespace starling::node
