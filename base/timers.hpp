// A deadline for each of many keys.
//
//   I1  A key has at most one time.
//   I2  take_due() gives keys in the order of their times, ties by key.
//
// Not thread safe.
#pragma once

#include "base/moment.hpp"

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <utility>

namespace starling {

template <class Key>
class Timers {
public:
    // An empty time clears the deadline.
    void set(const Key& key, std::optional<BootTime> time) {
        const auto found = times_.find(key);
        if (found != times_.end()) {
            if (found->second == time) return;
            order_.erase({found->second, key});
            times_.erase(found);
        }
        if (!time) return;
        times_.emplace(key, *time);
        order_.emplace(*time, key);
    }

    void bring_forward(const Key& key, BootTime time) {
        const auto found = times_.find(key);
        if (found == times_.end() || time < found->second) set(key, time);
    }

    void clear(const Key& key) { set(key, std::nullopt); }

    [[nodiscard]] bool has(const Key& key) const { return times_.contains(key); }

    [[nodiscard]] std::size_t size() const { return times_.size(); }

    [[nodiscard]] std::optional<BootTime> next() const {
        if (order_.empty()) return std::nullopt;
        return order_.begin()->first;
    }

    // Takes one key whose time has come.
    std::optional<Key> take_due(BootTime now) {
        if (order_.empty() || order_.begin()->first > now) return std::nullopt;
        const Key key = order_.begin()->second;
        set(key, std::nullopt);
        return key;
    }

private:
    std::map<Key, BootTime> times_;
    std::set<std::pair<BootTime, Key>> order_;
};

}  // namespace starling
