// The JSON documents of a node as text for people.
//
// Pure functions, thread safe.
#pragma once

#include <starling/value.hpp>

#include <cstddef>
#include <cstdint>
#include <string>

namespace starling::cli {

[[nodiscard]] std::string provenance_text(const Value& entry);  // who wrote it, when and why
[[nodiscard]] std::string entries_text(const Value& page);
// The elements that a watched change removes from a set; none if it removes the whole key.
[[nodiscard]] Value::List removed_elements(const Value& change);
[[nodiscard]] std::string change_text(const Value& change);
[[nodiscard]] std::string history_text(const Value& page);
[[nodiscard]] std::string register_text(const Value& state);
[[nodiscard]] std::string lease_text(const Value& lease);
[[nodiscard]] std::string decision_text(const Value& decision);
// Of several, each with its name: 80 columns.
[[nodiscard]] std::string registers_text(const Value::List& registers);
[[nodiscard]] std::string leases_text(const Value::List& leases);
[[nodiscard]] std::string decisions_text(const Value::List& decisions);
[[nodiscard]] std::string task_text(const Value& task);

// The newest first; the beginnings of their ids are enough for `starling task show`.
inline constexpr std::size_t brief_task_digits = 8;
[[nodiscard]] std::string tasks_text(const Value::List& tasks, std::uint64_t now_ms);

[[nodiscard]] std::string status_text(const Value& status, const std::string& rules);
// Which policy stands, and who may change it.  An empty version: none.
[[nodiscard]] std::string rules_text(const std::string& version, const Value& policy);
[[nodiscard]] std::string members_text(const Value::List& members, const Value& status);
[[nodiscard]] std::string agents_text(const Value::List& agents, const Value::List& members);
[[nodiscard]] std::string member_event_text(const Value& event);

[[nodiscard]] std::string mailbox_text(const Value& page);
[[nodiscard]] std::string message_text(const Value& mail);

}  // namespace starling::cli
