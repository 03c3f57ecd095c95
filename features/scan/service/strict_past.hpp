// The values that strict keys had when recent queries began. A query reads keys in many pages and
// scans, and would otherwise see one half of a transaction.
//
// A *moment* is a number for the present values. After it, the first change of a key stores the
// value that it replaces, under the newest moment.
//
// Invariants:
//   I1  At a moment that has() is true for, a key had the value that is stored under the first
//       moment from that one on. If there is none, the key has not changed since.
//   I2  Nothing is stored for longer than `kept_for`, and the values take at most `bytes_max`.
//
// Not thread safe.
#pragma once

#include "base/moment.hpp"
#include "crdt/values.hpp"

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace starling::node {

class StrictPast {
public:
    using Versions = std::map<std::uint64_t, std::vector<crdt::View>>;  // empty: the key was absent
    using Keys = std::map<std::string, Versions, std::less<>>;

    static constexpr Duration kept_for = std::chrono::seconds{61};  // longer than any query
    static constexpr std::size_t bytes_max = 32 * 1024 * 1024;

    [[nodiscard]] std::uint64_t begin_moment(BootTime now);
    void before_change(const std::string& key, const crdt::Values& values);
    void on_tick(BootTime now);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    [[nodiscard]] bool has(std::uint64_t moment) const;

    [[nodiscard]] const Keys& keys() const { return keys_; }

    // Null if the key has not changed since that moment.
    [[nodiscard]] static const std::vector<crdt::View>* at(const Versions& versions,
                                                           std::uint64_t moment);

private:
    struct Period {
        std::uint64_t moment = 0;
        BootTime ends{};
        std::vector<Keys::iterator> changed{};
        std::size_t bytes = 0;
    };

    void drop_oldest();

    std::deque<Period> periods_;
    Keys keys_;
    std::uint64_t last_moment_ = 0;
    std::size_t bytes_ = 0;
};

}  // namespace starling::node
