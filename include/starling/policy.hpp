// Changes and checks of the policy. Node::check_policy() validates one against a running mesh.
//
//   node.ask(calls::merge_policy(rules));
//
// Pure functions, thread safe.
#pragma once

#include <starling/export.hpp>
#include <starling/request.hpp>
#include <starling/state.hpp>
#include <starling/value.hpp>

#include <optional>
#include <string>
#include <vector>

namespace starling {

// A rule that is well formed but does not do what it appears to do.
struct PolicyWarning {
    std::string field;    // its path in the document, such as "records.forecast/*"
    std::string message;  // why it has no effect, and what to write instead

    // A node rejects a policy that adds such a rule. One that is already stored remains accepted.
    bool blocks_apply = true;

    friend bool operator==(const PolicyWarning&, const PolicyWarning&) = default;
};

// Returns the rules of `policy` that have no effect. Skips malformed parts.
[[nodiscard]] STARLING_EXPORT std::vector<PolicyWarning> policy_warnings(const Value& policy);

struct DroppedRule {
    std::string field;  // its path in the document, such as "records.payroll/.owners"
    Value before;       // its value, or the elements that a list loses
};

// Returns the fields and list elements of `before` that `after` lacks. A new prefix drops those
// that it does not repeat from the rule that has applied to its keys. A new value drops nothing.
[[nodiscard]] STARLING_EXPORT std::vector<DroppedRule> dropped_rules(const Value& before,
                                                                     const Value& after);

// A change that drops a rule needs one of these. Otherwise its error is rule_dropped.
struct PolicyOptions {
    std::optional<std::string> if_version{};  // of the policy that it replaces; "": there is none
    bool force = false;
};

namespace calls {

// Replaces the whole policy.
[[nodiscard]] STARLING_EXPORT Request<Written> apply_policy(const Value& policy,
                                                            const PolicyOptions& how = {},
                                                            const WriteOptions& options = {});

// Adds rules to the policy, as a JSON merge patch. Concurrent merges all take effect, and one that
// changes nothing writes nothing.
[[nodiscard]] STARLING_EXPORT Request<Written> merge_policy(const Value& rules,
                                                            const PolicyOptions& how = {},
                                                            const WriteOptions& options = {});

}  // namespace calls
}  // namespace starling
