// What happens to a decision after it closes.
//
//   closed ── 24 h ──> its name may be proposed again ── 400 days after it closed ──> deleted
//                        └── a new proposal first copies it to NAME@TIME
//
// Invariants:
//   I1  A new decision replaces a closed one only after a quorum has stored the copy, so an outcome
//       stays readable whatever fails in between.
//   I2  A copy is never replaced.
//   I3  Old decisions cannot fill the voters' table: retention shrinks as they approach half of it.
//
// Thread safe: pure functions.
#pragma once

#include "base/moment.hpp"
#include "quorum/decision.hpp"

#include <cstdint>
#include <string>
#include <string_view>

namespace starling::quorum {

// Whether a new proposal may take the name of this decision, which has been unchanged for `age`.
[[nodiscard]] bool is_replaceable(const Decision& decision, Duration age);

// The name of the copy of a decision that closed at `closed_ms` (Unix time), such as
// ship@2026-03-01T09:30:00Z.  A long name is shortened so that the result is a valid name.
[[nodiscard]] std::string superseded_name(std::string_view name, std::uint64_t closed_ms);

// How long a voter retains closed decisions while all decisions take `bytes` of its `bytes_max`:
// limits::decision_kept up to a quarter, falling to limits::decision_name_held at a half (I3).
[[nodiscard]] Duration decision_retention(std::uint64_t bytes, std::uint64_t bytes_max);

}  // namespace starling::quorum
