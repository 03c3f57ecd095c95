#include "auction/steps/builds.hpp"

#include "auction/steps/call_pattern.hpp"
#include "base/hash.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

using Passes = std::vector<const AcceptanceEntry*>;

bool concerns_task(const AcceptanceEntry& entry, const TaskId& task) {
    return !entry.afresh && (entry.task.is_zero() || entry.task == task);
}

bool follows_stop(const AcceptanceEntry& entry, const TaskId& task, const Ownership& ownership,
                  const WorkerCode& worker) {
    return entry.number > ownership.stopped_at && concerns_task(entry, task) &&
           is_same_code(entry.to, worker);
}

Passes passes_from(const Acceptances& all, const TaskId& task, const std::string& build) {
    Passes passes;
    for (const AcceptanceEntry& entry : all.entries) {
        if (!concerns_task(entry, task)) continue;
        if (entry.to.build == build) {
            passes.clear();  // I2
        } else if (std::ranges::count(entry.from, build) > 0) {
            passes.push_back(&entry);
        }
    }
    return passes;
}

}  // namespace

bool is_same_code(const WorkerCode& owner, const WorkerCode& worker) {
    return owner.build == worker.build ||
           (!owner.revision.empty() && owner.revision == worker.revision &&
            owner.agent == worker.agent);
}

bool Acceptances::allows(const TaskId& task, const Ownership& ownership,
                         const WorkerCode& worker) const {
    const WorkerCode& owner = ownership.owner;
    if (owner.build.empty() || is_same_code(owner, worker)) return true;
    if (ownership.is_requeued && owner.agent == worker.agent) return true;
    return std::ranges::any_of(passes_from(*this, task, owner.build),
                               [&](const auto* entry) { return is_same_code(entry->to, worker); });
}

bool Acceptances::lifts_stop(const TaskId& task, const Ownership& ownership,
                             const WorkerCode& worker) const {
    return std::ranges::any_of(entries, [&](const AcceptanceEntry& entry) {
        return follows_stop(entry, task, ownership, worker);
    });
}

const AcceptanceEntry* Acceptances::fresh_start_of(const TaskId& task,
                                                   const RecordSet& records) const {
    const auto last = std::find_if(entries.rbegin(), entries.rend(),
                                   [&](const AcceptanceEntry& each) { return each.task == task; });
    return last != entries.rend() && last->afresh == records ? &*last : nullptr;
}

Passes Acceptances::declared_for(const Record& task, const Binding& binding,
                                 const WorkerCode& worker) const {
    const std::string& owner = binding.ownership.owner.build;
    Passes passes;
    if (owner != worker.build || owner.empty()) passes = passes_from(*this, task.id, owner);
    const auto last = std::find_if(passes.rbegin(), passes.rend(), [&](const auto* entry) {
        return is_same_code(entry->to, worker);
    });
    if (last != passes.rend()) passes.erase(last.base(), passes.end());
    // Every task begins without an owner, so a later one must not get the older declarations.
    std::erase_if(passes, [&](const AcceptanceEntry* entry) {
        if (!owner.empty() || !entry->task.is_zero()) return false;
        return entry->at_ms < task.offered_ms ||
               (!worker.build.empty() && entry->to.agent != worker.agent);
    });
    // The owner's own tasks need no differences, unless one has stopped or is named.
    for (const AcceptanceEntry& entry : entries) {
        const bool is_named = entry.task == task.id && entry.from.empty() &&
                              entry.to.build == owner && worker.build == owner;
        const bool lifts =
            !binding.stopped_by.empty() && follows_stop(entry, task.id, binding.ownership, worker);
        if ((is_named || lifts) && std::ranges::count(passes, &entry) == 0)
            passes.push_back(&entry);
    }
    std::ranges::sort(passes, {}, &AcceptanceEntry::number);
    return passes;
}

std::optional<bool> Takeover::reuses_writes(const std::string& name) const {
    const auto known = is_reused.find(name);
    return known != is_reused.end() ? known->second : is_reused_by(patterns, {&name, 1});
}

void Takeover::note_mark(const std::string& step, const Value& mark) {
    repeatable_steps.erase(step);
    if (const auto* marked = mark["repeatable"].as<bool>()) repeatable_steps[step] = *marked;
}

bool Takeover::may_repeat(const std::string& step) const {
    const auto marked = repeatable_steps.find(step);
    return marked == repeatable_steps.end() ? has_repeatable_skill : marked->second;
}

std::optional<bool> is_reused_by(const Differences& differences,
                                 std::span<const std::string> names) {
    std::optional<bool> found;
    for (const bool reuses : {true, false}) {
        for (const std::string& text : reuses ? differences.reuse : differences.drop) {
            const CallPattern pattern(text);
            const auto is_covered = [&](const std::string& name) { return pattern.covers(name); };
            if (std::ranges::none_of(names, is_covered)) continue;
            if (pattern.stars() == 0) return reuses;
            if (!found) found = reuses;
        }
    }
    return found;
}

std::uint64_t stop_of_agent(std::uint64_t build, std::string_view agent) {
    return Hasher("starling/v1/stop").add(build).add(agent).finish64();
}

std::uint64_t hash_of_owner(std::string_view skill, const WorkerCode& owner) {
    Hasher hash("starling/v1/owner");
    return hash.add(skill).add(owner.build).add(owner.agent).add(owner.revision).finish64();
}

}  // namespace starling::auction
