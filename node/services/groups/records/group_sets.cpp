#include "node/services/groups/records/group_sets.hpp"

#include "base/mutant.hpp"
#include "crdt/ancestry.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"
#include "node/services/groups/records/agreed_records.hpp"
#include "quorum/recovery.hpp"

#include <algorithm>

namespace starling::node {
namespace {

struct SkippedCommits {
    std::uint64_t first = 0;
    std::uint64_t last = 0;

    STARLING_FIELDS(first, last)
};

std::string skipped_key(const std::string& slot) {
    return slot + ".skipped";
}

std::uint64_t hash_of_slot(const std::string& key) {
    return short_hash(view_of(key), 0) | 1U;
}

bool takes_a_value(const std::string& key, crdt::Store& store, Effects& out) {
    const auto views = store.read(key, out);
    return views.empty() ||
           std::ranges::find(views, crdt::Type::lww, &crdt::View::type) != views.end();
}

// A commit reaches the other nodes as one write of the shared store.
std::optional<Error> fault_in_storage(const std::string& key, const Policy& policy) {
    const auto refusal = [&](const std::string& kind, std::string hint) {
        return Error{ErrorCode::invalid, kind + "_key",
                     "'" + key + "' is a " + kind +
                         " key and cannot be committed together with a checkpoint",
                     std::move(hint), Changed::no};
    };
    switch (policy.storage_of(key)) {
        case KeyStorage::memory:
        case KeyStorage::disk:
            return std::nullopt;
        case KeyStorage::strict:
            return refusal("strict",
                           "update it separately, with the event id as the idempotency key");
        case KeyStorage::transient:
            return refusal("volatile", "write it with the client's own set");
    }
    return std::nullopt;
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
    if (auto fault = rules.undecodable_policy()) return fault;
    for (const auto& [key, value] : *values) {
        if (auto fine = crdt::checked(crdt::Operation::assign(key, {})); !fine) return fine.error();
        if (auto fault = fault_in_storage(key, rules.policy())) return fault;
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

GroupSets::GroupSets(crdt::Store& store, const quorum::Quorum& quorum)
    : store_(store), quorum_(quorum) {
    store.set_commit_hooks(
        {[this](const crdt::Section& write, Effects& out) { return repeats(write, out); },
         [this](Effects& out) { return applied(out); }});
}

bool GroupSets::covers(const Applied& last, const crdt::Ancestry& value, std::uint64_t version,
                       Effects& out) {
    if (value.commit > last.commit || value.time_ms > last.time_ms) return false;
    // The two sides of a forced recovery give the same numbers to different commits.
    const auto [older, newer] = std::minmax(last.version, version);
    const std::uint64_t floor = quorum_.registers().electorate().recovery().floor;
    if ((older < floor && floor <= newer) || newer - older >= quorum::floor_leap) return false;
    for (const crdt::View& view : store_.read(skipped_key(last.key), out)) {
        for (const Bytes& element : view.elements) {
            const auto gap = record_in<SkippedCommits>(detail::unpacked(element));
            if (!gap || (gap->first <= value.commit && value.commit <= gap->last)) return false;
        }
    }
    return true;
}

// The write of a commit ends with its values and then the slot's record.
bool GroupSets::repeats(const crdt::Section& write, Effects& out) {
    if (write.operations.size() < 2) return false;
    const crdt::Operation& copy = write.operations.back();
    if (copy.type != crdt::Type::agreed || !copy.key.starts_with(group_prefix)) return false;
    const auto known = agreed_record<SlotRecord>(store_, copy.key, out).first;
    if (!known) return false;
    const Applied last{copy.key, store_.agreed_version(copy.key, out), known->sets.commit,
                       known->sets.time_ms};
    const auto value = crdt::Ancestry::in(write.operations[write.operations.size() - 2].value);
    return covers(last, value, static_cast<std::uint64_t>(copy.amount), out);
}

crdt::WasApplied GroupSets::applied(Effects& out) {
    std::map<std::uint64_t, Applied> slots;
    each_slot_record(store_, out, [&](const GroupPlace& place, const SlotRecord& record) {
        if (record.sets.commit == 0) return;
        const std::string key = slot_key(place.group, *place.slot);
        slots[hash_of_slot(key)] = {key, store_.agreed_version(key, out), record.sets.commit,
                                    record.sets.time_ms};
    });
    return [this, slots = std::move(slots)](const crdt::Ancestry& value, Effects& later) {
        const auto slot = slots.find(value.slot);
        return slot != slots.end() &&
               covers(slot->second, value, store_.agreed_version(slot->second.key, later), later);
    };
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
        const SkippedCommits skipped{last + 1, sets.commit - (sets.values.empty() ? 0U : 1U)};
        operations.push_back(
            crdt::Operation::insert(skipped_key(copy.key), value_bytes(value_of_record(skipped))));
    }
    stalls_.erase(copy.key);
    const crdt::Ancestry ancestry{
        .slot = hash_of_slot(copy.key), .commit = sets.commit, .time_ms = sets.time_ms};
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
