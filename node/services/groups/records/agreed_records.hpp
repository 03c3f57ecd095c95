// Records of groups as the store has them: copies of what is agreed.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "gossip/gossip.hpp"
#include "node/kit/reserved.hpp"
#include "node/kit/undecodable.hpp"
#include "node/services/groups/records/group_records.hpp"
#include "quorum/record.hpp"

#include <optional>
#include <string>
#include <utility>

namespace starling::node {

template <class Record>
[[nodiscard]] std::optional<Record> record_in(const crdt::View& view, Effects& out) {
    if (view.type != crdt::Type::agreed) return std::nullopt;
    const auto written = quorum::Record::from(view.value);
    auto record = written ? record_in<Record>(written->value) : std::nullopt;
    if (!record) log_undecodable(view.key, out);
    return record;
}

// With the version of the key, which is empty if it has no value. A value that does not decode
// has undecodable_version.
template <class Record>
[[nodiscard]] std::pair<std::optional<Record>, std::string> agreed_record(crdt::Store& store,
                                                                          const std::string& key,
                                                                          Effects& out) {
    for (const crdt::View& view : store.read(key, out)) {
        if (view.type != crdt::Type::agreed) continue;
        auto record = record_in<Record>(view, out);
        if (!record) return {std::nullopt, std::string(undecodable_version)};
        return {std::move(record), std::to_string(view.agreed)};
    }
    return {};
}

// Whether the process of a listed consumer may still run.
[[nodiscard]] inline bool is_there(const GroupMember& member, const gossip::Gossip& gossip) {
    const auto view = gossip.member(member.node);
    return view && gossip.is_present(member.node) && view->boot() <= member.boot;
}

// Calls visit(const GroupPlace&, const SlotRecord&) for the slots of all groups.
template <class Visit>
void each_slot_record(crdt::Store& store, Effects& out, const Visit& visit) {
    constexpr std::size_t page_size = 256;
    std::string after;
    while (true) {
        const auto views = store.list(group_prefix, after, page_size, out);
        for (const crdt::View& view : views) {
            const auto place = group_place(view.key);
            if (!place || !place->slot) continue;
            if (const auto record = record_in<SlotRecord>(view, out)) visit(*place, *record);
        }
        if (views.size() < page_size) return;
        after = views.back().key;
    }
}

}  // namespace starling::node
