#include "auction/steps/fresh_starts.hpp"

#include <algorithm>

namespace starling::auction {

LogEntry FreshStart::entry(std::uint64_t now_ms) const {
    const LoggedChoices logged{.life = round / Epoch::rounds_of_life,
                               .fresh_start = encoded(*this)};
    LogEntry marked = logged.entry(now_ms);
    marked.is_opening = true;
    return marked;
}

std::optional<FreshStart> fresh_start_in(const LogEntry& entry) {
    if (!entry.is_fresh_start()) return std::nullopt;
    Decoder decoder;
    const auto logged = decoded<LoggedChoices>(decoder, entry.details);
    if (!logged) return std::nullopt;
    return decoded<FreshStart>(decoder, logged->fresh_start);
}

LogEntries current_entries(std::span<const LogEntry> log) {
    const auto is_discarded = [](const LogEntry& entry) {  // I1
        return entry.kind != TaskStepKind::dependency && entry.kind != TaskStepKind::check;
    };
    LogEntries current;
    for (const LogEntry& entry : log) {
        if (entry.is_fresh_start()) std::erase_if(current, is_discarded);
        current.push_back(entry);
    }
    return current;
}

Ownership started_afresh(const Ownership& before, const WorkerCode& worker) {
    return {.owner = worker,
            .is_repeatable = true,
            .fresh_starts = before.fresh_starts + 1,
            .discarding_starts = before.discarding_starts + (before.has_results ? 1U : 0U)};
}

}  // namespace starling::auction
