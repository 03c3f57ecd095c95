// The voters of the mesh as this folder needs them: they are the custodians of tasks with a key.
//
// Values: thread safe to read.
#pragma once

#include "base/ids.hpp"

#include <cstddef>
#include <cstdint>
#include <vector>

namespace starling::auction {

struct Seats {
    std::uint64_t number = 0;      // of the electorate; it rises with every change
    std::size_t size = 0;          // vacant seats included
    std::vector<NodeId> seated{};  // empty: this node alone
    JournalId memory{};            // under which this node sits; zero: it does not, or lost it
    std::size_t sources = 0;       // how many other voters a new memory copies from
    std::uint64_t copy_in = 0;     // this node must have copied in this electorate or a later one

    friend bool operator==(const Seats&, const Seats&) = default;

    [[nodiscard]] std::size_t majority() const { return size / 2 + 1; }
};

// A custodian's reply names the electorate in which it is a vote, or says that it is none.
inline constexpr std::uint64_t no_vote = ~0ULL;

}  // namespace starling::auction
