#include "node/services/groups/group_changes.hpp"

#include "node/kit/public_values.hpp"
#include "node/services/groups/agreed_records.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr std::uint64_t change_calls = 1ULL << 60U;  // apart from those of programs

}  // namespace

void GroupChanges::begin(CallId program, const GroupResetAsk& ask) {
    changes_.push_back({program, ask.group, ask.since_ms, {std::nullopt}});
}

void GroupChanges::begin(CallId program, const GroupRequeueAsk& ask) {
    Change change{program, ask.group, std::nullopt, {}};
    for (std::uint32_t slot = 0; slot < group_slots; ++slot) change.left.emplace_back(slot);
    changes_.push_back(std::move(change));
}

void GroupChanges::begin(CallId program, const GroupFinishAsk& ask,
                         const crdt::StoredEvent& event) {
    Change change{program, ask.group, std::nullopt, {std::nullopt}};
    change.left.emplace_back(slot_of(detail::unpacked(event.contents)));
    change.type = ask.type;
    change.finished = floor_at(event.dot);
    changes_.push_back(std::move(change));
}

std::optional<GroupWrite> GroupChanges::next_finish(Change& change, Effects& out) {
    auto [group, version] = agreed_record<GroupRecord>(store_, group_key(change.group), out);
    const auto& slot = change.left.front();
    if (!slot) {
        if (group) return std::nullopt;
        const GroupRecord made{change.type, 1, {}, {}};
        return GroupWrite{group_key(change.group), value_of_record(made), version, slot};
    }
    const std::string key = slot_key(change.group, *slot);
    auto [record, slot_version] = agreed_record<SlotRecord>(store_, key, out);
    SlotRecord next = record.value_or(SlotRecord());
    if (next.reset != group->reset) next.begin_again(group->reset);
    if (next.checkpoint.has(*change.finished, UINT64_MAX)) return std::nullopt;
    std::erase(next.checkpoint.again, *change.finished);
    next.checkpoint.done.push_back(*change.finished);
    change.in_write = 1;
    return GroupWrite{key, value_of_record(next), slot_version, slot};
}

// Nothing: this record stays as it is.
std::optional<GroupWrite> GroupChanges::next_write(Change& change, Effects& out) {
    if (change.finished) return next_finish(change, out);
    const auto& slot = change.left.front();
    if (!slot) {
        auto [record, version] = agreed_record<GroupRecord>(store_, group_key(change.group), out);
        if (!record) return std::nullopt;
        ++record->reset;
        record->begin = {*change.reset_to, {}, {}, {}};
        return GroupWrite{group_key(change.group), value_of_record(*record), version, slot};
    }
    const std::string key = slot_key(change.group, *slot);
    auto [record, version] = agreed_record<SlotRecord>(store_, key, out);
    if (!record || record->dead.empty()) return std::nullopt;
    change.in_write = static_cast<std::uint32_t>(record->dead.size());
    std::vector<Floor>& again = record->checkpoint.again;
    if (again.size() > dead_kept) {  // events that no log has any more would pile up
        record->dropped += again.size() - dead_kept;
        again.erase(again.begin(), again.end() - dead_kept);
    }
    for (const DeadEvent& dead : record->dead) again.push_back(dead.place);
    record->dead.clear();
    return GroupWrite{key, value_of_record(*record), version, slot};
}

std::vector<std::pair<CallId, GroupWrite>> GroupChanges::act(std::uint64_t& last_call,
                                                             const Turn& turn) {
    std::vector<std::pair<CallId, GroupWrite>> writes;
    for (auto change = changes_.begin(); change != changes_.end();) {
        const auto known = agreed_record<GroupRecord>(store_, group_key(change->group), turn.out);
        if (!known.first && !change->finished) {
            change->error =
                Error{ErrorCode::not_found, "group_missing", "there is no group " + change->group,
                      "starling group ls shows them", Changed::no};
        }
        while (!change->write && !change->error && !change->left.empty()) {
            auto write = next_write(*change, turn.out);
            if (!write) {
                change->left.pop_front();
                continue;
            }
            change->write = CallId{change_calls | ++last_call};
            writes.emplace_back(*change->write, std::move(*write));
        }
        if (change->write) {
            ++change;
            continue;
        }
        if (change->error)
            turn.out.answer(change->program, Failed{*change->error});
        else
            turn.out.answer(change->program, Ok{GroupChanged{change->events}});
        change = changes_.erase(change);
    }
    return writes;
}

bool GroupChanges::on_written(CallId write, const Result<Written>& written) {
    const auto change = std::ranges::find(changes_, std::optional(write), &Change::write);
    if (change == changes_.end()) return false;
    change->write.reset();
    const bool is_agreed = written || written.error().changed == Changed::yes;
    if (is_agreed) {
        change->left.pop_front();
        change->events += std::exchange(change->in_write, 0);
        change->tries = 0;
    } else if (written.error().name != "conflict" || ++change->tries == attempts) {
        change->error = written.error();
    }
    return true;
}

bool GroupChanges::is_due() const {
    return std::ranges::any_of(changes_, [](const Change& change) { return !change.write; });
}

}  // namespace starling::node
