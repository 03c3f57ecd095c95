// The idempotency key of a published event.
//
// CloudEvents are identified by source and id, so two producers may use the same id. An event
// without a `source` attribute is identified by its id alone. The store adds the type to both.
//
// Not thread safe.
#pragma once

#include "base/moment.hpp"
#include "crdt/store.hpp"
#include "node/calls/state.hpp"
#include <starling/error.hpp>

#include <string>

namespace starling::node {

// Whether the write is one event that has a source and uses its id as the idempotency key.
[[nodiscard]] bool is_sourced_event(const WriteAsk& ask);

// The key under which to write it. Requires is_sourced_event(). Errors: id_differs.
[[nodiscard]] Result<std::string> sourced_id(const WriteAsk& ask, crdt::Store& store, Moment now);

}  // namespace starling::node
