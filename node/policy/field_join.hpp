// Joins concurrent changes of one map, field by field.
//
// A stamp of a field is live unless a writer has seen it, and has replaced or removed the field. A
// field stays if one of its stamps is live, and a map also stays while it has such a field.
//
// Invariants:
//   I1  Each version gets the changes of the others, and keeps its own value of a contested field.
//   I2  A map and another value in one place contest that place, and no rule decides it.
//   I3  The depth follows from the stored versions, and never from the reader's level.
//
// Pure functions, thread safe.
#pragma once

#include "crdt/ancestry.hpp"
#include <starling/value.hpp>

#include <functional>
#include <optional>
#include <span>
#include <vector>

namespace starling::node {

struct MapVersion {
    const Value* value = nullptr;
    const crdt::Ancestry* ancestry = nullptr;
};

// Makes one value of the different live values of a field. Nothing: they stay contested.
using FieldRule = std::function<std::optional<Value>(const std::vector<const Value*>& live)>;

struct JoinedFields {
    std::vector<Bytes> values;  // of each version, with their ancestry
    bool has_tie = false;       // two versions changed a field to one value, and no rule decides
};

// Nothing: the versions are not all changes of one base.
[[nodiscard]] std::optional<JoinedFields> join_fields(std::span<const MapVersion> versions,
                                                      const FieldRule& rule);

}  // namespace starling::node
