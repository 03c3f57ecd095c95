// Members, the node itself and its metrics as text for people and for Prometheus; documents.hpp has
// their documents.
//
// Pure functions, thread safe.
#pragma once

#include "server/documents/documents.hpp"
#include <starling/group.hpp>
#include <starling/status.hpp>
#include <starling/value.hpp>

#include <cstdint>
#include <string>

namespace starling::cli {

// Earlier versions called durations NAME_ns.
enum class MetricNames : std::uint8_t { current, all };

// The Prometheus text format, version 0.0.4, every name beginning with starling_.
[[nodiscard]] std::string metrics_text(const Metrics& metrics, MetricNames names);
[[nodiscard]] std::string metrics_text(const GroupList& list);

// For people, from the documents above (the command line gets them over HTTP).
[[nodiscard]] std::string status_text(const Value& status, const std::string& rules);
// Which policy stands, and who may change it.  An empty version: none.
[[nodiscard]] std::string rules_text(const std::string& version, const Value& policy);
[[nodiscard]] std::string members_text(const Value::List& members, const Value& status);
[[nodiscard]] std::string agents_text(const Value::List& agents, const Value::List& members);
[[nodiscard]] std::string member_event_text(const Value& event);

}  // namespace starling::cli
