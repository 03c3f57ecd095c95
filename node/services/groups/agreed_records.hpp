// Records of groups as the store has them: copies of what is agreed.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "node/services/groups/group_records.hpp"
#include "quorum/record.hpp"

#include <optional>
#include <string>
#include <utility>

namespace starling::node {

template <class Record>
[[nodiscard]] std::optional<Record> record_in(const crdt::View& view) {
    if (view.type != crdt::Type::agreed) return std::nullopt;
    const auto written = quorum::Record::from(view.value);
    return written ? record_in<Record>(written->value) : std::nullopt;
}

// With the version of the key; empty: it has no value.
template <class Record>
[[nodiscard]] std::pair<std::optional<Record>, std::string> agreed_record(crdt::Store& store,
                                                                          const std::string& key,
                                                                          Effects& out) {
    for (const crdt::View& view : store.read(key, out)) {
        if (view.type == crdt::Type::agreed) {
            return {record_in<Record>(view), std::to_string(view.agreed)};
        }
    }
    return {};
}

}  // namespace starling::node
