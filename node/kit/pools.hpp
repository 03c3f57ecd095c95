// How full a pool of a node is, for `starling doctor` and the metrics. The part that owns a pool
// describes it through WriteHooks::pools.
//
// Not thread safe.
#pragma once

#include "base/moment.hpp"

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

struct PoolUse {
    std::string name;
    std::uint64_t used = 0;
    std::uint64_t size = 0;
    std::string advice{};       // for when it is too small
    bool is_count = false;      // of records; otherwise the figures are bytes
    bool evicts = false;        // it is full in normal use, and makes room by itself
    bool is_refusing = false;   // it refuses new data now
    std::uint64_t evicted = 0;  // records, since the node started
    std::vector<std::pair<std::string, std::uint64_t>> largest{};  // users, the largest first
    std::vector<std::string> losses{};    // of data that was still owed, each in words
    std::optional<Duration> full_in{};    // see PoolTrends
    std::optional<Duration> retention{};  // of the largest user, once the pool has evicted early

    void add_user(const std::string& user, std::uint64_t amount);

    [[nodiscard]] std::string amount_text(std::uint64_t amount) const;
};

// Remembers the use of each pool over the last day, to tell when it will be full.
class PoolTrends {
public:
    [[nodiscard]] bool wants_sample(BootTime now) const { return now >= sample_at_; }

    void sample(const std::vector<PoolUse>& pools, BootTime now);

    // Nothing: the pool has not grown, evicts by itself, or was watched for under ten minutes.
    [[nodiscard]] std::optional<Duration> full_in(const PoolUse& pool, BootTime now) const;

private:
    std::map<std::string, std::deque<std::pair<BootTime, std::uint64_t>>> samples_;
    BootTime sample_at_{};
};

// "512 B", "64 KiB", "1.5 GiB".
[[nodiscard]] std::string size_text(std::uint64_t bytes);

}  // namespace starling::node
