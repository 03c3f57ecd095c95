// Policy: the prefixes of its rules, for listings.
#include "base/limits.hpp"
#include "node/kit/reserved.hpp"
#include "node/policy/policy.hpp"

#include <algorithm>

namespace starling::node {

std::vector<std::string> Policy::prefixes() const {
    std::vector<std::string> all;
    for (const auto& [prefix, rules] : records_) all.push_back(prefix);
    return all;
}

std::optional<std::string> Policy::prefix_of(std::string_view key) const {
    for (; !key.empty(); key.remove_suffix(1)) {
        if (records_.contains(key)) return std::string(key);
    }
    return std::nullopt;
}

bool Policy::has_kinds_under(std::string_view prefix) const {
    if (prefix.starts_with(reserved_prefix)) return false;
    if (reserved_prefix.starts_with(prefix)) return true;
    const KeyStorage kind = storage_of(prefix);
    for (auto each = records_.upper_bound(prefix); each != records_.end(); ++each) {
        if (!each->first.starts_with(prefix)) break;
        if (!show_same_values(storage_of(each->first), kind)) return true;
    }
    return false;
}

std::vector<std::string> Policy::deferred_to(std::string_view key) const {
    std::vector<std::string> agents;
    const Records* records = records_of(key);
    if (records == nullptr) return agents;
    for (const Deferral& each : records->deferrals) {
        const bool is_new = std::ranges::find(agents, each.to) == agents.end();
        if (is_new && agents.size() < limits::page_items) agents.push_back(each.to);
    }
    return agents;
}

}  // namespace starling::node
