// How a running node reports a stored record that exists but does not decode. base/stored.hpp
// covers the records that a node reads at its start.
//
// Pure functions, thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/hash.hpp"
#include "crdt/stored_event.hpp"
#include "node/kit/inputs.hpp"
#include <starling/error.hpp>

#include <optional>
#include <string>
#include <string_view>

namespace starling::node {

// The version that a group's record has for its readers while it does not decode. Every write of
// such a record is a compare-and-set, and the state service refuses one that expects this version.
inline constexpr std::string_view undecodable_version = "undecodable";

[[nodiscard]] inline Error record_undecodable(const std::string& key) {
    return {ErrorCode::failed, "record_undecodable",
            "this node cannot decode the record '" + key + "', and leaves it unchanged",
            "run the release that wrote the record, or restore a backup", Changed::no};
}

inline void log_undecodable(std::string_view key, Effects& out) {
    out.trace(Event::record_undecodable, Table::values, short_hash(view_of(key), 0));
}

// Logs an event that does not decode. It stays in the event log until its retention ends.
[[nodiscard]] inline std::optional<crdt::StoredEvent> fetched_event(Decoder& decoder,
                                                                    const FetchedRecord& record,
                                                                    Effects& out) {
    auto event = decoded<crdt::StoredEvent>(decoder, record.value);
    if (!event) out.trace(Event::record_undecodable, Table::events, short_hash(record.key, 0));
    return event;
}

}  // namespace starling::node
