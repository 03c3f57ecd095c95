#include "node/services/state/watchers.hpp"

#include <algorithm>

namespace starling::node {

void Watchers::add(CallId call, const std::string& prefix, bool is_caught_up) {
    remove(call);
    all_[call] = {prefix};
    if (!is_caught_up) behind_.insert(call);
    by_prefix_[prefix].insert(call);
    ++lengths_[prefix.size()];
}

void Watchers::remove(CallId call) {
    const auto watcher = all_.extract(call);
    if (!watcher) return;
    const std::string& prefix = watcher.mapped().prefix;
    behind_.erase(call);
    by_prefix_[prefix].erase(call);
    if (by_prefix_[prefix].empty()) by_prefix_.erase(prefix);
    if (--lengths_[prefix.size()] == 0) lengths_.erase(prefix.size());
}

std::vector<CallId> Watchers::of_key(std::string_view key) const {
    std::vector<CallId> calls;
    for (const auto& [length, count] : lengths_) {
        if (length > key.size()) break;
        const auto found = by_prefix_.find(key.substr(0, length));
        if (found != by_prefix_.end())
            calls.insert(calls.end(), found->second.begin(), found->second.end());
    }
    std::ranges::sort(calls);
    return calls;
}

}  // namespace starling::node
