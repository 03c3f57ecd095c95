// Which requests a node accepts while its disk is nearly full, or after it has lost its journal.
//
// Errors: disk_low, journal_missing, not_ready. Pure functions, thread safe.
#pragma once

#include "crdt/store.hpp"
#include "node/calls/agreement.hpp"
#include "node/calls/recovery.hpp"
#include "node/calls/state.hpp"
#include "node/calls/transfer.hpp"
#include "node/calls/work.hpp"
#include "node/kit/inputs.hpp"

#include <algorithm>
#include <concepts>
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

// An offer waits until the node is ready, and a recovery is the way out if no peer is left. The
// export of an empty node would look like that of an empty mesh.
template <class Ask>
[[nodiscard]] bool needs_peer(const crdt::Store& store) {
    if constexpr (std::same_as<Ask, ExportAsk>) return store.values().rows() == 0;
    return Ask::call.effect == Effect::kept && !std::same_as<Ask, TaskOfferAsk> &&
           !std::same_as<Ask, RecoverAsk>;
}

[[nodiscard]] inline Error refusal_on_lost_journal() {
    return {ErrorCode::overloaded, "not_ready",
            "this node's journal was lost or restored, and it has not reached its mesh since",
            "retry shortly or start another member; if none is left, run starling mesh recover",
            Changed::no};
}

}  // namespace starling::node
