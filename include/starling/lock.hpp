// The types that acts (act.hpp) and claims (claim.hpp) share.
//
//   refused
//   acquired ──> renewed ──> renewed .. ──> released
//                   └──> the error lease_lost
//
// Each lock is one streaming call. The node renews the lock while the stream is open, and releases
// it when the stream ends. Losing a race is not an error: the item says who holds the lock.
//
// Values, thread safe.
#pragma once

#include <chrono>
#include <cstdint>

namespace starling {

// The lease duration of a lock. A lock is lost if its node has no quorum for about this long.
inline constexpr std::chrono::seconds lock_term{6};

enum class LockPhase : std::uint8_t {
    refused,   // the only item: the caller does not hold the lock
    acquired,  // the first item: the caller may begin its work
    renewed,   // also the first item of a resumed lock
    released,  // the last item, after the lock was ended by a call
};

}  // namespace starling
