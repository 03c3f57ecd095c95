// Forced recovery of the registers: one node becomes the only voter, with the newest state of each
// register that it could find. docs/internals/design/recovery.md has the argument.
//
// Invariants:
//   I1  Every version, fence and round after a recovery is above its floor.
//   I2  The floor is above everything known. It is also above what lost voters handed out, provided
//       that rounds rose by less than floor_per_ms on average, and the wall clock is right.
//   I3  No lease outlives a recovery. One that was held stays unavailable for its term.
//   I4  No transaction outlives a recovery. The node takes committed ones from its store.
//
// Values and pure functions: thread safe.
#pragma once

#include "base/codec.hpp"
#include "base/ids.hpp"
#include "base/moment.hpp"
#include "quorum/ballot.hpp"
#include "quorum/state.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

namespace starling::quorum {

// A register as a voter's journal stores it.
struct StoredRegister {
    Ballot accepted;
    State state;

    static bool decode(Reader& in, StoredRegister& stored);
};

using StoredRegisters = std::map<std::string, StoredRegister, std::less<>>;

// At this rate, floors stay exact as JSON numbers until the year 2094.
inline constexpr std::uint64_t floor_per_ms = 4096;

// No voter that merely lags is this far behind, unless a recovery lies in between.
inline constexpr std::uint64_t floor_leap = 1ULL << 40U;

// I2. It is a multiple of limits::register_window, and depends a little on the node.
[[nodiscard]] std::uint64_t floor_above(std::uint64_t known, WallTime now, const NodeId& node);

// The version that a recovery gives to every register that has a value.
[[nodiscard]] constexpr std::uint64_t version_after(std::uint64_t floor) {
    return floor + 1;
}

// I1, I3. Nothing: the register was never written.
[[nodiscard]] std::optional<State> recovered_state(State state, std::uint64_t floor);

}  // namespace starling::quorum
