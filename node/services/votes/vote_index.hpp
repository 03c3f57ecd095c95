// The votes of which this node has a replica, for listings and for retention.
//
// A closed vote expires after 400 days. While all votes take more than 64 MiB, the oldest expire
// earlier, but none within an hour. From 96 MiB on, the index is full. So votes cannot fill the
// table that the voters share with registers and strict keys.
//
// Not thread safe.
#pragma once

#include "node/calls/agreement.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

class VoteIndex {
public:
    // `closed_ms` is nothing for an open vote.
    void put(const std::string& id, std::optional<std::uint64_t> closed_ms, std::size_t bytes);
    void erase(const std::string& id);

    [[nodiscard]] bool contains(const std::string& id) const { return entries_.contains(id); }

    [[nodiscard]] bool is_full() const;

    // Up to `most` votes that may be deleted, the oldest first.
    [[nodiscard]] std::vector<std::string> expired(std::uint64_t now_ms, std::size_t most) const;

    // Adds the votes that belong on a page of proposed decisions.
    [[nodiscard]] NamePage merged(NamePage page, const DecideListAsk& ask,
                                  std::uint64_t now_ms) const;

private:
    struct Stored {
        std::optional<std::uint64_t> closed_ms;
        std::size_t bytes = 0;
    };

    std::map<std::string, Stored> entries_;
    std::set<std::pair<std::uint64_t, std::string>> closed_;  // by time
    std::size_t bytes_ = 0;
};

}  // namespace starling::node
