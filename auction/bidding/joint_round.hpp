// Decides a joint round: which of its tasks goes to which worker.
//
// Invariants:
//   I1  A worker wins at most one task, and only one that it could win in a round of its own.
//   I2  The criteria are, in this order: the most awards, the lowest turns, the fewest bids without
//       a score, the lowest total score, the oldest tasks, and the order of each task's table.
//
// A pure function, thread safe.
#pragma once

#include "auction/bidding/quote_round.hpp"

#include <set>
#include <vector>

namespace starling::auction {

struct JointTask {
    TaskId id;
    Ranking ranking;
    std::int64_t turn = 0;  // if workers are scarce, lower turns get them, whatever that costs
};

// Changes the winners and tables of `tasks`, which lists the oldest first. Returns all winners.
[[nodiscard]] std::set<WorkerKey> assign_jointly(std::vector<JointTask>& tasks);

}  // namespace starling::auction
