// Transactions change several strict keys and publish events, all or nothing.
//
//   get_many(keys) ──> compute ──> transact(steps with if_version) ──conflict──> again
//
// Transactions, single writes and latest reads of strict keys are strictly serializable together.
#pragma once

#include <starling/export.hpp>
#include <starling/request.hpp>
#include <starling/state.hpp>

#include <chrono>
#include <cstddef>
#include <string>
#include <vector>

namespace starling {

inline constexpr std::size_t transaction_keys_max = 32;
inline constexpr std::size_t transaction_bytes_max = std::size_t{128} * 1024;  // of the new values
inline constexpr std::size_t transaction_events_max = 32;
inline constexpr std::size_t transaction_event_bytes_max = std::size_t{48} * 1024;

struct SnapshotOptions {
    bool latest = false;  // read strict keys from a quorum
    std::chrono::nanoseconds timeout = std::chrono::seconds(4);
};

namespace calls {

// The steps are set, patch, del, check and publish. If any step is `derived`, a retry under the
// same WriteOptions::id may carry other steps for the same keys. Written::version is that of the
// last key that changed, or empty.
// Errors: those of a strict write, key_not_strict, key_repeated and too_large.
[[nodiscard]] STARLING_EXPORT Request<Written> transact(const std::vector<WriteStep>& steps,
                                                        const WriteOptions& options = {});

// Reads up to 32 keys at one moment, and so never half of a transaction. The entries are in the
// order of `keys`, and an absent key has none. Errors: too_large, key_not_strict, no_quorum.
[[nodiscard]] STARLING_EXPORT Request<EntryPage> get_many(const std::vector<std::string>& keys,
                                                          const SnapshotOptions& options = {});

}  // namespace calls
}  // namespace starling
