// Decides which of the reservations that wait for a limit may be requested now.
//
// A waiter *pins* the holds of its task and of the tasks above that, because they cannot end before
// it has its amount. Waiters are served in the order of their arrival, except that one which pins a
// hold goes first if the earliest cannot be served while that hold lasts. The amount of each waiter
// is set aside for it, so later and smaller ones cannot starve it.
//
// Invariants:
//   I1  No waiter is behind one that needs a hold which it pins.
//   I2  If holds and waiters form a cycle, one waiter that pins a hold gets `deadlock`.
//
// Pure, thread safe.
#pragma once

#include "auction/task/task.hpp"
#include "node/services/limits/limit_record.hpp"

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace starling::node {

enum class HoldTurn : std::uint8_t {
    wait,
    go,
    spent,     // the amount is more than is not spent
    pinned,    // the rest is in holds that it pins itself
    deadlock,  // the rest is in holds of tasks that wait for each other
};

struct HoldWaiter {
    std::string limit;
    Millionths amount = 0;
    std::vector<TaskId> lineage{};  // its task, and those above that
};

struct LimitRoom {
    Millionths unspent = 0;
    Millionths free = 0;
};

struct HoldSituation {
    std::vector<HoldWaiter> waiters{};                            // the earliest first
    std::map<TaskId, std::map<std::string, Millionths>> holds{};  // by limit
    std::map<std::string, LimitRoom> rooms{};  // the waiters of any other limit wait
};

// One for each waiter.
[[nodiscard]] std::vector<HoldTurn> hold_turns(const HoldSituation& situation);

}  // namespace starling::node
