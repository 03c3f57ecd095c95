// Adds up the cost of a task and its subtasks (starling/task_cost.hpp). It reads one task at a time
// from its replicas, which also name the task's subtasks.
//
// Invariants:
//   I1  A call is answered once. Only a failure to read the first task is an error.
//   I2  All calls together have a bounded number of reads open, and each has at least one.
//
// Errors: overloaded, and those of showing a task. Not thread safe.
#pragma once

#include "node/calls/costs.hpp"
#include "node/kit/service.hpp"

#include <deque>
#include <map>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

namespace starling::node {

class CostService final : public Service {
public:
    using Asks = std::tuple<TaskCostAsk>;

    explicit CostService(const Cores& cores) : calls_(cores.calls) {}

    void on(CallId call, const TaskCostAsk& ask, const Turn& turn);

    void on_call_ended(CallId call) override { walks_.erase(call); }

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::own_input; }

private:
    struct Unread {
        std::string task;
        std::string parent{};
    };

    struct Walk {
        BootTime until{};
        std::deque<Unread> unread{};
        std::size_t reads = 0;  // that are open
        TaskCost cost{};
        // By their parent and the time of their offer.
        std::multimap<std::pair<std::string, std::uint64_t>, CostedTask> tasks{};
    };

    void read_on(CallId call, const Turn& turn);
    void on_read(CallId call, const Unread& read, const Result<TaskSpending>& found,
                 const Turn& turn);
    [[nodiscard]] static TaskCost cost_of(Walk walk);

    ServiceCalls& calls_;
    std::map<CallId, Walk> walks_;
    std::size_t reads_ = 0;
};

}  // namespace starling::node
