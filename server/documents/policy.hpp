// Differences between two policies, and warnings about one, as documents and as text.
//
// Pure functions, thread safe.
#pragma once

#include <starling/value.hpp>

#include <string>

namespace starling::cli {

// Each field that differs, as {field, before, after}. A side on which it is absent is left out.
[[nodiscard]] Value::List policy_changes(const Value& before, const Value& after);

// Each dropped rule as {field, before}.
[[nodiscard]] Value::List policy_removals(const Value& before, const Value& after);

// One line per change: "FIELD: BEFORE -> AFTER".
[[nodiscard]] std::string policy_changes_text(const Value::List& changes);

// Each warning as {field, message}.
[[nodiscard]] Value::List policy_warning_items(const Value& policy);

}  // namespace starling::cli
