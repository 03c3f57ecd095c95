// Durable tasks that sleep through deploys. Version N of the handler records "audit-N" and "pay-N",
// sleeps, and records "ship". So each deploy renames the payment, and replaces a step before it.
//
// Until the mesh heals, an operator accepts one version after another, and the hosts replace their
// workers one by one, also before the acceptance. The operator continues tasks that have stopped.
//
// Invariants:
//   builds_own_tasks    a task goes to its owner, or to a later build that was accepted
//   renames_pay_once    a task records one payment, whatever its name
//   deployed_tasks_end  once the faults have stopped, all tasks end
//
// Not thread safe.
#pragma once

#include "node/calls/builds.hpp"
#include "sim/clients/worker_load.hpp"
#include "sim/plan/plan.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace starling::sim {

class DeployLoad final : public WorkerLoad {
public:
    DeployLoad(const LoadSetup& setup, const Plan& plan, Findings& findings);

    void conclude(Duration now) override;

private:
    struct Server {
        CallKey stream;
        std::size_t version = 0;
    };

    struct Task {
        bool has_paid = false;
        std::optional<Acceptance> remedy{};  // for its last stop
        std::string unfinished{};            // its state at the survey
    };

    struct Run {
        std::uint32_t host = 0;
        std::size_t version = 0;
        Assignment assignment{};
        std::vector<std::string> unreached{};
        std::uint32_t next_choice = 0;
        std::size_t calls_made = 0;
    };

    void add_task(std::uint64_t number) override;

    void on_news(std::uint32_t /*host*/, const node::AssignmentNews& /*news*/) override {}

    void drop_runs(std::uint32_t host) override { servers_.erase(host); }

    void survey(Duration now, Clients& clients) override;

    void operate();
    void replace_workers();
    void start(Run run);
    void go_on(Run run);
    void admit(const Run& run, const std::vector<HeldCall>& held);
    void make(Run run, const HeldCall& call);
    void give_back(const Run& run);

    Duration patience_;
    bool has_clock_steps_;  // they move the end of a sleep
    Duration progress_at_{};
    std::size_t version_ = 0;
    std::optional<std::size_t> accepted_;  // the last version whose acceptance was confirmed
    std::size_t proposed_ = 0;             // the last one whose acceptance was sent
    bool is_accepting_ = false;
    std::map<std::uint32_t, Server> servers_;
    std::map<std::string, Task> tasks_;  // by id
    std::size_t values_ = 0;
};

}  // namespace starling::sim
