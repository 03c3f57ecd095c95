// Two nodes that have not heard of each other's event can both accept its id. These events are
// twins. Each node shows the one that came first, and stores the others under a reserved type that
// names it:
//
//   starling/twin/DOT OF THE FIRST/TYPE
//
// Subscribers therefore see one event. Consumer groups need both, because their checkpoints name
// events by dot, and each node may have shown another twin.
//
// Pure functions, thread safe.
#pragma once

#include "crdt/dot.hpp"
#include "crdt/given_ids.hpp"
#include "crdt/stored_event.hpp"

#include <optional>

namespace starling::crdt {

struct Twin {
    StoredEvent event;  // as it was published
    Dot first;
};

// The form in which to store a later twin, which is the last operation of `write`. Nothing: its
// type is reserved or too long. REQUIRES: `ids` has the write.
[[nodiscard]] std::optional<StoredEvent> hidden_twin(StoredEvent event, const Section& write,
                                                     const GivenIds& ids);

// The inverse. Nothing: it is an ordinary event.
[[nodiscard]] std::optional<Twin> twin_in(const StoredEvent& stored);

}  // namespace starling::crdt
