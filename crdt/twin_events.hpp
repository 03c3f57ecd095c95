// Two nodes that have not heard of each other's event can both accept its id. These events are
// twins. Each node shows the one that came first, and stores the others under a reserved type that
// names it:
//
//   starling/twin/DOT OF THE FIRST/TYPE
//
// Subscribers therefore see one event. Consumer groups need both, because their checkpoints name
// events by dot, and each node may have shown another twin. Mailboxes are such groups.
//
// An event whose write has an id carries a hash of that id, its *spread*, after its contents. Twins
// have the same spread, so an unordered group puts them into one partition. Events that were stored
// before release 0.3.0 have none, and keep their partitions.
// Readers of the contents and the comparison of ids skip it.
//
// Without a spread, a node drops a later twin if its type is reserved or long, or if it is not the
// last operation of its write.
//
// Pure functions, thread safe.
#pragma once

#include "crdt/dot.hpp"
#include "crdt/stored_event.hpp"

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

namespace starling::crdt {

// Of the event at this position of a write.
[[nodiscard]] std::uint32_t spread_of(std::string_view write_id, std::uint64_t position);

// 0: the event has none.
[[nodiscard]] std::uint32_t spread_in(ByteView contents);

// REQUIRES: the contents are the result of value_bytes().
void add_spread(Bytes& contents, std::uint32_t spread);
void add_spreads(std::span<Operation> write, std::string_view id);

struct Twin {
    StoredEvent event;  // as it was published
    Dot first;
};

// The form in which to store a later twin; nothing: it is dropped. `later` are the operations that
// follow it in its write, and `version` is that of the first write under its id.
[[nodiscard]] std::optional<StoredEvent> hidden_twin(StoredEvent event,
                                                     std::span<const Operation> later,
                                                     const Dot& version);

// The type with which an event was published.
[[nodiscard]] std::string_view published_type(std::string_view stored);

// The inverse. Nothing: it is an ordinary event.
[[nodiscard]] std::optional<Twin> twin_in(const StoredEvent& stored);

}  // namespace starling::crdt
