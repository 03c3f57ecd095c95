// Keeps the checkpoint of a slot small: floors rise over the events that are done, and pass blocked
// subjects by holding them.
//
//   counter   1  2  3  4  5  6  7
//   subject   a  B  a  B  c  B  c      B is blocked:  floor 7, held (B, from 2)
//
// Invariants:
//   I1  No function changes which events the checkpoint has, except that it comes to have the seen
//       events that are not `unfinished`.
//
// Pure functions, thread safe.
#pragma once

#include "node/services/groups/records/group_records.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

namespace starling::node {

using LastOfOrigins = std::map<std::pair<std::uint64_t, Boot>, Floor>;

// Every unfinished event up to `seen` must be in `unfinished`, or come after an entry of its
// subject and origin there.
void raise_floors(Checkpoint& checkpoint, const LastOfOrigins& seen,
                  const std::vector<SubjectPlace>& unfinished, std::size_t held_max);

// Replaces floors by the first `pages` of `departed`, or by fewer if one has an unfinished event.
// The caller has seen every event of these pages that it still retains.
void pass_departed(Checkpoint& checkpoint, const DepartedFloors& departed, std::uint64_t pages,
                   const std::vector<SubjectPlace>& unfinished);

// Removes the single events that a floor covers.
void drop_covered(Checkpoint& checkpoint);

}  // namespace starling::node
