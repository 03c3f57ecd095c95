// Checks on a policy document. Node::check_policy() validates one against a running mesh.
//
// Pure functions, thread safe.
#pragma once

#include <starling/export.hpp>
#include <starling/value.hpp>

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

}  // namespace starling
