// The documents of GET /v1/why, /v1/map and /v1/audit as text for people and for drawing tools.
//
// Pure functions, thread safe.
#pragma once

#include <starling/value.hpp>

#include <cstddef>
#include <string>

namespace starling::cli {

// Long steps are wrapped to `columns`. With 0, each step has one line.
[[nodiscard]] std::string story_text(const Value& explanation, std::size_t columns);

[[nodiscard]] std::string cause_map_text(const Value& map);
[[nodiscard]] std::string cause_map_mermaid(const Value& map);
[[nodiscard]] std::string cause_map_dot(const Value& map);

[[nodiscard]] std::string audit_text(const Value& report);

}  // namespace starling::cli
