// Three agents compete for durable tasks, and two of them have one build. A handler records two
// repeatable answers. For every second task it then pays, and gives a third answer. Between its
// steps it may decline, fail or postpone the task.
//
// Invariants:
//   answers_stay_with_agents  until a task has paid, no run or result has another agent's answer
//   effects_bind_builds       a task records one payment, and only that build continues it
//   rival_tasks_end           once the faults have stopped, all tasks end
//
// Not thread safe.
#pragma once

#include "sim/clients/worker_load.hpp"
#include "sim/plan/plan.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

namespace starling::sim {

class RivalLoad final : public WorkerLoad {
public:
    RivalLoad(const LoadSetup& setup, const Plan& plan, Findings& findings);

    void conclude(Duration now) override;

private:
    struct Task {
        bool has_paid = false;
        std::string unfinished{};  // its state at the survey
    };

    struct Run {
        std::uint32_t host = 0;
        WorkerCode code{};
        Assignment assignment{};
        Value::Map values{};  // of its steps, by name
        std::uint32_t next_choice = 0;
    };

    void add_task(std::uint64_t number) override;

    void on_news(std::uint32_t /*host*/, const node::AssignmentNews& /*news*/) override {}

    void drop_runs(std::uint32_t host) override;
    void survey(Duration now, Clients& clients) override;

    void attach_workers();
    void start(Run run);
    void go_on(const Run& run);
    // Returns false if the run goes on.
    bool gives_up(const Run& run);
    void record(Run run, const std::string& step);
    void check_answers(const Value::Map& values, const std::string& agent, std::uint32_t host,
                       const std::string& task);

    Duration patience_;
    Duration progress_at_{};
    bool has_level_ = false;
    std::set<std::pair<std::uint32_t, std::string>> servers_;  // by host and agent name
    std::map<std::string, Task> tasks_;                        // by id
};

}  // namespace starling::sim
