// The last live answers that this node received, for asks that get no live answer.
//
// Invariants:
//   I1  It has at most `entries_max` answers and `bytes_max` bytes. The oldest answers go first.
//   I2  It never returns an answer that a newer one has replaced, even one too large to keep.
//
// It is held in memory only. Not thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/ids.hpp"
#include "base/moment.hpp"
#include <starling/ask.hpp>

#include <cstddef>
#include <list>
#include <map>
#include <optional>
#include <string>

namespace starling::node {

class AnswerCache {
public:
    static constexpr std::size_t entries_max = 4096;
    static constexpr std::size_t bytes_max = 16 * 1024 * 1024;
    static constexpr std::size_t answer_bytes_max = 1024 * 1024;

    void store(const Hash256& key, const AgentAnswer& answer, BootTime now);
    [[nodiscard]] std::optional<AskResult> find(const Hash256& key, Duration max_age,
                                                BootTime now) const;

private:
    struct Cached {
        Hash256 key;
        std::string agent;
        Bytes value;
        BootTime received{};
    };

    void erase(Hash256 key);

    std::list<Cached> by_age_;  // oldest first
    std::map<Hash256, std::list<Cached>::iterator> by_key_;
    std::size_t bytes_ = 0;
};

}  // namespace starling::node
