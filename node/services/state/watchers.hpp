// The watches of keys on this node, found by the keys that concern them.
//
// Invariants:
//   I1  A change costs time for each length that a watched prefix has, not for each watch.
//
// Not thread safe.
#pragma once

#include "base/ids.hpp"

#include <cstddef>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

struct Watcher {
    std::string prefix;
    std::string passed{};  // every key up to here was told
    bool at_end = false;   // of the values that are here: others may still come
};

class Watchers {
public:
    void add(CallId call, const std::string& prefix, bool is_caught_up);
    void remove(CallId call);

    // The watches whose prefix the key has, ascending.
    [[nodiscard]] std::vector<CallId> of_key(std::string_view key) const;

    // REQUIRES: it was added.
    [[nodiscard]] Watcher& at(CallId call) { return all_.at(call); }

    [[nodiscard]] const Watcher& at(CallId call) const { return all_.at(call); }

    // Those that are still being told the current values.
    [[nodiscard]] const std::set<CallId>& behind() const { return behind_; }

    void set_caught_up(CallId call) { behind_.erase(call); }

private:
    std::map<CallId, Watcher> all_;
    std::set<CallId> behind_;
    std::map<std::string, std::set<CallId>, std::less<>> by_prefix_;
    std::map<std::size_t, std::size_t> lengths_;  // of the prefixes, and how many have each
};

}  // namespace starling::node
