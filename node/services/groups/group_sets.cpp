#include "node/services/groups/group_sets.hpp"

#include "base/mutant.hpp"
#include "crdt/ancestry.hpp"
#include "node/kit/public_values.hpp"
#include "node/services/groups/agreed_records.hpp"

#include <algorithm>

namespace starling::node {
namespace {

bool takes_a_value(const std::string& key, crdt::Store& store, Effects& out) {
    const auto views = store.read(key, out);
    return views.empty() ||
           std::ranges::find(views, crdt::Type::lww, &crdt::View::type) != views.end();
}

}  // namespace

std::optional<Error> fault_in_sets(const Value& sets, const std::string& agent,
                                   const StandingRules& rules, crdt::Store& store, Effects& out) {
    const auto* values = sets.as<Value::Map>();
    if (values == nullptr) {
        return Error{ErrorCode::invalid, "invalid", "set is not a map of keys to values",
                     R"(write it as {"count/host1": 3})", Changed::no};
    }
    if (values->size() > group_sets_max) {
        return Error{ErrorCode::invalid, "too_many_operations",
                     "a handler can set at most " + std::to_string(group_sets_max) + " keys",
                     "handle smaller batches", Changed::no};
    }
    for (const auto& [key, value] : *values) {
        if (auto fine = crdt::checked(crdt::Operation::assign(key, {})); !fine) return fine.error();
        if (rules.policy().is_strict(key)) {
            return Error{
                ErrorCode::invalid, "strict_key",
                "'" + key + "' is a strict key and cannot be committed together with a checkpoint",
                "update it separately, with the event id as the idempotency key", Changed::no};
        }
        if (!takes_a_value(key, store, out)) {
            return Error{ErrorCode::invalid, "type_mismatch",
                         "'" + key + "' does not hold a plain value", "use another key",
                         Changed::no};
        }
        if (auto fault = rules.foreign_write(key, agent)) return fault;
        if (auto fault = rules.fault_in(Governed::records, key, value)) return fault;
    }
    return std::nullopt;
}

bool GroupSets::has_waited(const std::string& key, std::uint64_t last, BootTime now) {
    Stall& stall = stalls_.try_emplace(key, Stall{last, now}).first->second;
    if (stall.last != last) stall = {last, now};
    return now >= stall.since + awaited_after_reset;
}

std::optional<std::vector<crdt::Operation>> GroupSets::operations_for(AgreedCopy& copy,
                                                                      const Turn& turn) {
    Effects& out = turn.out;
    std::vector<crdt::Operation> operations;
    const auto place = group_place(copy.key);
    if (!place || !place->slot) return operations;
    const auto record = record_in<SlotRecord>(detail::unpacked(copy.record));
    if (!record || record->sets.commit == 0) return operations;
    const SlotSets& sets = record->sets;
    const auto known = agreed_record<SlotRecord>(store_, copy.key, out).first;
    const std::uint64_t last = known ? known->sets.commit : 0;
    if (STARLING_MUTANT(222, last >= sets.commit, false)) return operations;
    if (STARLING_MUTANT(223, last + 1 < sets.commit || sets.values.empty(), false)) {
        // A reset or a recovery lets the group go on without the disks of an earlier commit.
        const auto group = agreed_record<GroupRecord>(store_, group_key(place->group), out).first;
        const bool is_reset = group && group->reset > record->reset;
        const bool gives_up = is_reset && has_waited(copy.key, last, turn.now.boot_time);
        if (!gives_up && !copy.is_recovered) return std::nullopt;
    }
    stalls_.erase(copy.key);
    const crdt::Ancestry ancestry{.slot = short_hash(view_of(copy.key), 0) | 1U,
                                  .commit = sets.commit,
                                  .time_ms = sets.time_ms};
    for (const auto& [key, value] : sets.values) {
        if (!takes_a_value(key, store_, out)) continue;  // it became a counter or a set meanwhile
        operations.push_back(
            crdt::Operation::assign(key, ancestry.behind(detail::unpacked(value))));
    }
    copy.options.agent = sets.agent;
    copy.options.reason = "group " + place->group;
    return operations;
}

}  // namespace starling::node
