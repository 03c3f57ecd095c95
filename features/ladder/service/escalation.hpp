// The strict record of an escalated conflict, and its transitions.
//
//   starling/conflict/KEYHASH-ROWSHASH-N       N counts how often these rows were escalated
//
//   open at a rung ──the rung passes──> open at the next one, or unresolved
//        ├──a rung decides──> resolved ──another node has seen the write──> closed
//        └──the key changes──> superseded ──its question is withdrawn──> closed
//
// Invariants:
//   I1  No transition changes how a record ended.
//   I2  A verdict applies only to the rung that gave it, so repeating it changes nothing.
//
// Pure functions, thread safe.
#pragma once

#include "crdt/values.hpp"
#include "features/ladder/calls.hpp"
#include "node/kit/cause_log.hpp"
#include "node/policy/conflicts.hpp"
#include <starling/question.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

inline constexpr std::string_view escalation_prefix = "starling/conflict/";
inline constexpr std::size_t escalated_rows_max = 64;
inline constexpr std::size_t resolution_bytes = 32 * 1024;  // unless it is a concurrent value

// One write that is part of a conflict.
struct ConflictRow {
    NodeId node;
    Boot boot;
    std::uint64_t counter = 0;

    [[nodiscard]] crdt::Dot dot() const { return {{node, boot}, counter}; }

    friend bool operator==(const ConflictRow&, const ConflictRow&) = default;

    STARLING_FIELDS(node, boot, counter)
};

// The process that runs the current rung, or that ended the escalation.
struct LadderDriver {
    NodeId node;
    Boot boot;

    friend bool operator==(const LadderDriver&, const LadderDriver&) = default;

    STARLING_FIELDS(node, boot)
};

struct LadderRecord {
    Escalation shown;
    std::vector<ConflictRow> rows;  // ascending
    std::uint64_t policy = 0;       // the version under which it was opened
    std::uint64_t rungs = 0;        // a hash of that policy's rungs
    std::string addressee;          // of its question; empty: anybody
    LadderDriver driver;
    bool is_closed = false;  // nothing is left to do
    Bytes position;          // of a node at which the rows were no longer a conflict

    [[nodiscard]] bool is_open() const { return shown.state == EscalationState::open; }

    STARLING_FIELDS(shown, rows, policy, rungs, addressee, driver, is_closed, position)
};

// The concurrent values of a key at this node.
struct LocalConflict {
    std::vector<ConflictRow> rows;  // as stored
    Contest contest;                // after the merge rule; without values if that settles them
    std::uint64_t newest_ms = 0;    // the time of the latest row
    Cause step{};                   // that found the conflict
};

// The result of one rung. Without a value the rung passes, and `reason` says why.
struct RungVerdict {
    ConflictRung rung{};
    std::optional<Value> value{};
    std::string taken{};
    std::string by{};
    std::string reason{};
};

// REQUIRES: the view is conflicted.
[[nodiscard]] LocalConflict local_conflict_of(crdt::View view, const ConflictRule& rule);

// Whether the rule sends these values up the ladder.
[[nodiscard]] bool escalates(const LocalConflict& conflict, const ConflictRule& rule);

// The beginning of the names of all records of a key, and of those of one conflict.
[[nodiscard]] std::string escalation_stem(std::string_view key);
[[nodiscard]] std::string escalation_stem(const LocalConflict& conflict);

[[nodiscard]] std::uint64_t rungs_hash(const ConflictRule& rule);

// REQUIRES: escalates(conflict, rule). The caller sets the driver and the policy's version.
[[nodiscard]] LadderRecord opened_record(const std::string& name, const LocalConflict& conflict,
                                         const ConflictRule& rule, std::uint64_t now_ms);

// These two return whether they changed the record. A manual verdict applies at any rung.
bool apply_verdict(LadderRecord& record, const RungVerdict& verdict, const ConflictRule& rule,
                   std::uint64_t now_ms);
bool supersede(LadderRecord& record, std::string reason, Bytes position, std::uint64_t now_ms);

// Whether the record has reached a rung at which this agent decides.
[[nodiscard]] bool is_escalated_to(const LadderRecord& record, const ConflictRule& rule,
                                   const std::string& agent);

// Its options stand for the values of the record, in their order.
[[nodiscard]] QuestionRequest conflict_question(const LadderRecord& record);

// The stored bytes of a resolution. Readers take concurrent copies of one resolution for one value,
// and prefer any other write that is concurrent with it.
[[nodiscard]] Bytes resolution_row(const LadderRecord& record, const LocalConflict& conflict,
                                   const Value& value);

}  // namespace starling::node
