// Durable tasks that compete for a budget. Each holds a large part of it and spends almost nothing,
// and every third asks for more while it holds. Each also charges a second limit in a step. A run
// awaits its turn or is suspended, and settles if it is stopped.
//
// Invariants:
//   holds_stay_within_limits  the blocks that are open never hold more than the limit
//   holds_are_awaited         a task that holds nothing and has no timeout is never refused
//   budget_tasks_end          once the faults have stopped, all tasks end
//   holds_end_settled         then nothing is held, and no hold has counted in full
//   charges_count_once        the second limit has each confirmed charge, and no more than was sent
//
// A lost disk, a removed node or a stepped clock can strand a hold, and an older level has no
// queue, so plans with these check none of them. Not thread safe.
#pragma once

#include "sim/clients/worker_load.hpp"
#include "sim/plan/plan.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

namespace starling::sim {

class BudgetLoad final : public WorkerLoad {
public:
    BudgetLoad(const LoadSetup& setup, const Plan& plan, Findings& findings);

    void conclude(Duration now) override;

private:
    struct Task {
        std::map<std::string, std::int64_t> held{};  // by the name of the wait
        bool has_released = false;
        std::string unfinished{};  // its state at the survey
    };

    struct Run {
        std::uint32_t host = 0;
        Assignment assignment{};
        std::set<std::string> refused{};
    };

    void add_task(std::uint64_t number) override;
    void on_news(std::uint32_t host, const node::AssignmentNews& news) override;

    void drop_runs(std::uint32_t /*host*/) override {}

    void survey(Duration now, Clients& clients) override;

    void set_limit(const std::string& name);
    void go_on(const Run& run);
    void open(const Run& run, const TaskWait& wait);
    void on_report(Run run, const TaskWait& wait, const Result<WaitReport>& report);
    void charge(const Run& run, const TaskCharge& charged);
    void finish(const Run& run);
    void give_back(const Run& run);

    Duration patience_;
    bool is_exact_;
    Duration progress_at_{};
    std::size_t limits_set_ = 0;
    std::map<std::string, Task> tasks_;  // by id
    std::int64_t held_ = 0;
    std::int64_t charges_sent_ = 0;
    std::int64_t charges_confirmed_ = 0;
    std::int64_t confirmed_at_survey_ = 0;
    std::map<std::string, LimitState> shown_;
};

}  // namespace starling::sim
