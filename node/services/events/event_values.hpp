// Events between the public API and the store.
//
// Pure functions, thread safe.
#pragma once

#include "base/moment.hpp"
#include "crdt/stored_event.hpp"
#include "node/policy/standing_rules.hpp"
#include <starling/error.hpp>
#include <starling/event.hpp>
#include <starling/value.hpp>

#include <cstdint>
#include <optional>
#include <string_view>

namespace starling::node {

// The contents of the event in the store, as a map: `data`, `subject`, `id` and the attributes.
// event_malformed.
[[nodiscard]] Result<void> check_event(std::string_view type, const Value& contents);

// `number`: its place in this node's log.
[[nodiscard]] CloudEvent event_of(const crdt::StoredEvent& event, std::uint64_t number,
                                  WallTime now);

// The event as a reader receives it, if it passes the query's filters. One that violates its
// contract has the attribute `brokencontract`.
[[nodiscard]] std::optional<CloudEvent> event_for(const EventQuery& query,
                                                  const crdt::StoredEvent& event,
                                                  std::uint64_t number, const StandingRules& rules,
                                                  WallTime now);

// Whether a type is the one that the pattern names, or begins as it says.  The mesh's own types fit
// only patterns that begin as they do.
[[nodiscard]] bool fits(std::string_view pattern, std::string_view type);

}  // namespace starling::node
