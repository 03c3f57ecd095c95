#include "features/overview/service/event_lag.hpp"

#include "base/mutant.hpp"

#include <algorithm>
#include <map>
#include <string_view>

namespace starling::node {
namespace {

// The types that a pattern matches may have a `max_lag` of their own.
Duration lag_without_alarm(const GroupInfo& group, const Policy& policy) {
    const bool is_pattern = group.type.find('*') != std::string::npos;
    const Duration most = is_pattern ? std::chrono::seconds{1} : std::chrono::seconds{60};
    const Duration* allowed = policy.max_lag_of(group.type);
    return allowed == nullptr ? most : std::min(most, *allowed);
}

// The worst report of each group.
std::map<std::string_view, const GroupProgress*> progress_by_group(const MeshSurvey& survey) {
    std::map<std::string_view, const GroupProgress*> worst;
    for (const auto& [id, received] : survey.reports) {
        for (const GroupProgress& each : received.report.groups) {
            const GroupProgress*& kept = worst.try_emplace(each.group, &each).first->second;
            const bool is_older = kept->waiting == 0 || each.oldest_ms < kept->oldest_ms;
            if (each.waiting > 0 && is_older) kept = &each;
        }
    }
    return worst;
}

}  // namespace

std::optional<GroupList> with_reported_lags(GroupList list, const MeshSurvey& survey,
                                            const Policy& policy) {
    const auto reported = progress_by_group(survey);
    for (GroupInfo& group : list.groups) {
        const auto found = reported.find(group.group);
        const bool is_served = found != reported.end() && group.members > 0;
        if (STARLING_MUTANT(397, !is_served, false)) return std::nullopt;
        if (!is_served || found->second->waiting == 0) continue;
        const GroupProgress& progress = *found->second;
        constexpr std::uint64_t skew_ms = 1000;  // beyond it, only a survey can tell the age
        if (progress.oldest_ms > survey.now_ms + skew_ms) return std::nullopt;
        const std::uint64_t age_ms = survey.now_ms - std::min(survey.now_ms, progress.oldest_ms);
        const auto allowed_ms = count_ms(lag_without_alarm(group, policy));
        if (age_ms >= static_cast<std::uint64_t>(allowed_ms)) return std::nullopt;
        group.lag = progress.waiting;
        group.oldest = std::chrono::milliseconds(static_cast<std::int64_t>(age_ms));
    }
    return list;
}

}  // namespace starling::node
