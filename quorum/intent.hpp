// The records of a transaction in registers (docs/internals/design/transactions.md).
//
//   a key's register:   contents ──lock──> contents + intent ──release──> new or old contents
//   a decision slot:    version `base` ──compare-and-set──> its Commit, or anything else: aborted
//
// Invariants:
//   I1  While an intent stands, the contents of its register do not change.
//   I2  A lock and a release do no harm when they are repeated. A late lock gets another round, and
//       no Commit names that round.
//
// Values: thread safe to read.
#pragma once

#include "base/bytes.hpp"
#include "base/fields.hpp"
#include "base/moment.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

namespace starling::quorum {

inline constexpr std::string_view slot_prefix = "starling/transaction/";

struct AttemptId {
    std::string slot{};
    std::uint64_t base = 0;    // the attempt is undecided while its slot has this version
    std::uint64_t number = 0;  // an attempt that gives up leaves the slot to the next one

    friend bool operator==(const AttemptId&, const AttemptId&) = default;

    STARLING_FIELDS(slot, base, number)
};

struct Intent {
    AttemptId attempt{};
    std::uint64_t since_ms = 0;  // of the first try; it only decides who waits for whom
    Duration patience{};         // after which voters end the attempt themselves

    // The lock sets these.
    std::uint64_t round = 0;
    std::uint64_t version = 0;  // that a commit makes; 0: the contents stay
    Bytes record{};             // empty: a commit removes the contents

    friend bool operator==(const Intent&, const Intent&) = default;

    [[nodiscard]] bool is_older_than(const Intent& other) const {
        return std::tie(since_ms, attempt.slot) < std::tie(other.since_ms, other.attempt.slot);
    }

    STARLING_FIELDS(attempt, since_ms, patience, round, version, record)
};

enum class IntentStep : std::uint8_t { lock, check, release };

constexpr IntentStep last_of(IntentStep) {
    return IntentStep::release;
}

// Makes an edit a part of a transaction. `check` is a lock that changes nothing.
struct IntentEdit {
    IntentStep step{};
    Intent intent{};  // a release commits the intent of this round, and drops any other
    Bytes batch{};    // of a release: see Snapshot::batch

    STARLING_FIELDS(step, intent, batch)
};

struct CommittedKey {
    std::string key{};
    std::uint64_t round = 0;  // of its intent

    STARLING_FIELDS(key, round)
};

struct CommittedEvent {
    std::string type{};
    Bytes contents{};

    STARLING_FIELDS(type, contents)
};

// With the intents, this is all that any node needs to complete the transaction.
struct Commit {
    AttemptId attempt{};
    std::vector<CommittedKey> keys{};
    std::vector<CommittedEvent> events{};
    std::string agent{};
    std::string reason{};
    std::string trace{};
    std::string id{};

    STARLING_FIELDS(attempt, keys, events, agent, reason, trace, id)
};

}  // namespace starling::quorum
