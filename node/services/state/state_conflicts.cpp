// State service: the list of conflicts, with the values that were overwritten.
#include "base/blob_ref.hpp"
#include "node/kit/public_values.hpp"
#include "node/services/state/lost_values.hpp"
#include "node/services/state/state_service.hpp"
#include "node/services/state/state_values.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t contests_per_page = 32;

}  // namespace

std::optional<Contest> StateService::contest_at(const std::string& key, const Turn& turn) {
    const Policy& rules = policy(turn);
    if (needs_voters(rules.storage_of(key))) return std::nullopt;
    const std::vector<crdt::View> views = read(key, turn);
    const bool is_mixed = views.size() > 1;
    if (!is_mixed && rules.conflict_rule(key).merge == Merge::latest) return std::nullopt;
    std::vector<Rival> overwritten;
    if (overwritten_.keys().contains(key)) overwritten = overwritten_values(store_, key, turn);
    const bool is_conflicted = views.size() == 1 && views.front().conflicted;
    if (!is_mixed && !is_conflicted && overwritten.empty()) return std::nullopt;
    const bool is_plain = views.size() == 1 && crdt::is_register(views.front().type);
    Contest contest = is_plain ? contest_of(views.front()) : contest_of_types(views);
    contest.key = key;
    if (is_conflicted && hooks_.describe_conflict) hooks_.describe_conflict(contest, turn);
    std::vector<Rival>& values = contest.values;
    for (Rival& each : overwritten) {
        if (std::ranges::count(values, each.version, &Rival::version) == 0)
            values.push_back(std::move(each));
    }
    return contest;
}

void StateService::on(CallId call, const ContestsAsk& ask, const Turn& turn) {
    const std::size_t max = std::clamp<std::size_t>(ask.max, 1, contests_per_page);
    // No key has a control character, so this one sorts right after the cursor.
    const auto next_after = [&](const std::string& after) -> std::optional<std::string> {
        const std::string first = std::max(ask.prefix, after.empty() ? after : after + '\1');
        const auto& contested = store_.values().contested();
        const auto live = contested.lower_bound({first, crdt::Type::any});
        const auto past = overwritten_.keys().lower_bound(first);
        std::optional<std::string> key;
        if (live != contested.end()) key = live->first;
        if (past != overwritten_.keys().end() && (!key || *past < *key)) key = *past;
        return key && key->starts_with(ask.prefix) ? key : std::nullopt;
    };
    ContestPage page;
    page.last = ask.after;
    std::size_t bytes = 0;
    for (auto key = next_after(ask.after); key; key = next_after(*key)) {
        auto contest = contest_at(*key, turn);
        if (!contest) continue;
        page.more = page.contests.size() >= max || bytes > limits::page_bytes;
        if (page.more) break;
        page.last = *key;
        for (const Rival& each : contest->values) bytes += whole_size(value_bytes(each.value));
        page.contests.push_back(std::move(*contest));
    }
    answer_listing(blobs_, call, std::move(page), turn);
}

// The message names no key, because a token with the scope `metrics` may run the doctor.
void StateService::find_overwritten(std::vector<Finding>& found) const {
    const std::size_t keys = overwritten_.keys().size();
    if (keys == 0) return;
    found.push_back({"conflicts",
                     "writes_overwritten",
                     Severity::warning,
                     {},
                     "acknowledged writes of " + std::to_string(keys) +
                         (keys == 1 ? " key" : " keys") + " lost a conflict and were overwritten",
                     "see starling conflict ls, and end each with starling conflict resolve"});
}

}  // namespace starling::node
