// Which nodes may start as ephemeral ones.
//
// Invariants:
//   I1  A node that has voted, or that founded the mesh, never becomes ephemeral.
//
// Errors: invalid, voter_needed. Pure functions, thread safe.
#pragma once

#include "base/records.hpp"
#include "node/kit/inputs.hpp"
#include <starling/error.hpp>

#include <optional>

namespace starling::node {

[[nodiscard]] std::optional<Error> fault_in_ephemeral(Duration time);
[[nodiscard]] Error ephemeral_voter_refusal();

// I1. Why a node with these records must not start with Setup::ephemeral.
[[nodiscard]] std::optional<Error> ephemeral_refusal(const Setup& setup,
                                                     const RecordSource& records);

}  // namespace starling::node
