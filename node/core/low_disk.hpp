// Which requests a node accepts while its disk is nearly full: those that make room.
//
// Errors: disk_low, journal_missing. Pure functions, thread safe.
#pragma once

#include "node/calls/agreement.hpp"
#include "node/calls/state.hpp"
#include "node/kit/inputs.hpp"

#include <algorithm>
#include <optional>

namespace starling::node {

template <class Ask>
[[nodiscard]] bool only_deletes(const Ask& /*ask*/) {
    return false;
}

[[nodiscard]] inline bool only_deletes(const WriteAsk& ask) {
    return std::ranges::all_of(ask.steps, [](const WriteStep& step) {
        return step.only_checks || step.action == WriteAction::erase ||
               step.action == WriteAction::remove;
    });
}

[[nodiscard]] inline bool only_deletes(const RegisterCasAsk& ask) {
    return !ask.value;
}

// REQUIRES: health.is_disk_low().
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
                 "the disk of the data directory has less than 64 MiB free",
                 may_delete
                     ? "delete keys, or free some disk space; the node resumes writes automatically"
                     : "free some disk space; the node resumes writes automatically",
                 Changed::no};
}

}  // namespace starling::node
