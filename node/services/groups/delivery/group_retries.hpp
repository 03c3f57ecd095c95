// The retry policy of consumer groups: which event is blamed for a failure or a crash.
//
//   a batch fails ──> its halves are delivered ──> .. ──> one event fails: backoff, dead letter
//   crash ──> redelivered ──crash──> delivered alone ──crash while alone──> dead letter
//
// Invariants:
//   I1  Only a delivery of one event adds to its failures.
//   I2  Only a crash with no other delivery in flight dead-letters an event.
//
// Pure functions, thread safe.
#pragma once

#include "base/moment.hpp"
#include "node/services/groups/records/group_records.hpp"
#include <starling/group.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace starling::node {

inline constexpr std::uint32_t crashes_to_isolate = 2;

// Counts a failure of a delivery with `batch` events against one of them. Returns the delay before
// its next delivery, or nothing if it is a dead letter.
[[nodiscard]] std::optional<Duration> count_failure(EventTries& tries, std::size_t batch,
                                                    const GroupOptions& options);

// The first 128 bytes of a reason, cut between two characters.
[[nodiscard]] std::string stored_reason(std::string_view reason);

// The consumer died while the event was in flight.
void count_crash(EventTries& tries, bool was_alone);

// The next delivery of the event must be the only one of its consumer.
[[nodiscard]] inline bool is_suspect(const EventTries& tries) {
    return tries.crashes >= crashes_to_isolate;
}

[[nodiscard]] inline bool is_poison(const EventTries& tries) {
    return tries.crashes > crashes_to_isolate;
}

}  // namespace starling::node
