// The steps of a write of shared keys, as operations of the store.
//
//   step ──its condition holds──> operation       a patch becomes the value that it makes
//
// Invariants:
//   I1  A step sees what the steps before it made of its key.
//
// Pure functions, thread safe.
#pragma once

#include "base/moment.hpp"
#include "crdt/field_stamps.hpp"
#include "crdt/values.hpp"
#include "node/kit/write_hook.hpp"
#include <starling/state.hpp>

#include <span>
#include <string_view>
#include <vector>

namespace starling::node {

// A write with this condition changes nothing, but succeeds if it repeats an earlier write. Clients
// send it before an update that has an id.
inline constexpr std::string_view impossible_condition = ". and . == null";

// The step by itself, whatever its key holds.
[[nodiscard]] crdt::Operation operation_of(const WriteStep& step);

// The id with a digest of the steps (crdt/stamped_id.hpp). Preconditions are not part of it.
[[nodiscard]] std::string stamped_id(const std::string& id, std::span<const WriteStep> steps);

// Calls WriteHooks::hold_id for a write that is no transaction, if it has an id.
void hold_id_of(const std::string& id, std::span<const WriteStep> steps, const WriteHooks& hooks,
                const Turn& turn);

// Whether the step needs operation_on().
[[nodiscard]] bool reads_its_key(const WriteStep& step);

// The settings that a write gives each of its steps.
struct StepSetting {
    crdt::Dot dot;  // the first dot of the write is this one or later
    WallTime now;
    ByteView tombstone{};  // of the step's key, if it was deleted lately
};

// `views`: of its key, settled.  `earlier`: of the same write.
// Errors: condition_false, and those of a condition or a value that is malformed.
[[nodiscard]] Result<crdt::Operation> operation_on(const WriteStep& step,
                                                   const std::vector<crdt::View>& views,
                                                   std::span<const crdt::Operation> earlier,
                                                   const StepSetting& setting);

}  // namespace starling::node
