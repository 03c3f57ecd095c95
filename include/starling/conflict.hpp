// The conflict ladder: what happens to concurrent values that the prefix's merge rule leaves open.
//
//   merge rule ──> negotiation between the writers ──> arbiter ──> a question in the human inbox
//
// The policy says which rungs a prefix has. Writers and arbiters are asked through
// calls::consultations with the topic "conflict". A request is {key, role, values, passed}, and the
// answer is the value that the key should have; null passes. The value of a concurrent delete,
// {"deleted": true}, chooses that delete.
//
// Invariants:
//   I1  An escalation ends once, and every node shows the same end. That needs a quorum.
//   I2  A resolution replaces exactly the escalated values, so it never removes another write.
//
// Values, not thread safe; const ones are.
#pragma once

#include <starling/export.hpp>
#include <starling/request.hpp>
#include <starling/state.hpp>
#include <starling/value.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

// `manual` is not part of the ladder: somebody called resolve_conflict.
enum class ConflictRung : std::uint8_t { negotiation, arbiter, human, manual };

enum class EscalationState : std::uint8_t {
    open,
    resolved,
    superseded,  // the key or the policy changed before any rung decided
    unresolved,  // every rung passed; the key keeps its concurrent values
};

// One conflict on its way up the ladder. It stays readable for 7 days after its end.
struct Escalation {
    std::string id{};
    std::string key{};
    std::vector<Rival> values{};  // the first 16; one of more than 512 bytes is null here
    ConflictRung rung{};          // where it is, or where it ended
    EscalationState state{};
    std::vector<std::string> passed{};  // why each earlier rung did not decide
    std::string question{};             // the id in the inbox, once it has reached that rung

    Value value{};        // the resolution; null if it is a concurrent value of more than 32 KiB
    std::string taken{};  // the version of the concurrent value that was chosen, if any
    std::string by{};     // the writers that agreed, the arbiter or the person
    std::string reason{};
    std::uint64_t opened_ms = 0;  // milliseconds since 1970
    std::uint64_t ended_ms = 0;
};

struct EscalationQuery {
    std::string key{};     // only those of this key
    std::string prefix{};  // only those of keys with this prefix
    std::string after{};   // EscalationPage::last of the page before
};

struct EscalationPage {
    std::vector<Escalation>
        escalations{};  // in the order of their ids; may be empty before the end
    bool more = false;
    std::string last{};
};

// Either `take` or `value`.
struct ConflictChoice {
    std::string take{};            // the version of one of the concurrent values
    std::optional<Value> value{};  // another value, except null
    std::string agent{};
    std::string reason{};
};

[[nodiscard]] STARLING_EXPORT std::string_view name_of(ConflictRung rung);
[[nodiscard]] STARLING_EXPORT std::string_view name_of(EscalationState state);

namespace calls {

// Reads this node's replica.
[[nodiscard]] STARLING_EXPORT Request<EscalationPage> escalations(
    const EscalationQuery& query = {});

// Replaces the concurrent values of a key. If they are escalated, this ends the escalation and
// needs a quorum; the agent that it has reached may then resolve it under an owned prefix too.
// Errors: not_found, conflict_ended, not_owner, broken_contract, no_quorum.
[[nodiscard]] STARLING_EXPORT Request<Written> resolve_conflict(const std::string& key,
                                                                const ConflictChoice& choice);

}  // namespace calls
}  // namespace starling
