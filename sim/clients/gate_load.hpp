// Tasks of three skills that the policy limits: one by `max_running` for each of two customers, one
// by a short rate and one by a long rate. Some handlers outlast a permit that is not renewed. This
// load sets the first policy.
//
// Invariants:
//   max_running_holds   no more handlers of a customer run at once than the policy allows
//   skill_rates_hold    no window has more starts than the policy allows; the long rate is checked
//                       only if the wall clocks agree within 5 s
//   held_tasks_start    in a healed mesh, a skill with waiting tasks keeps starting some
//
// A handler counts if its node had the policy, and while that node is able to stop it. A start just
// after a machine was frozen does not count, because a gatekeeper's lease needs a running clock.
//
// Not thread safe.
#pragma once

#include "sim/clients/worker_load.hpp"
#include "sim/plan/plan.hpp"

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <vector>

namespace starling::sim {

class GateLoad final : public WorkerLoad {
public:
    GateLoad(const LoadSetup& setup, const Plan& plan, Findings& findings);

    void conclude(Duration now) override;

private:
    using RunKey = std::tuple<std::uint32_t, std::string, std::string>;  // host, task and epoch

    struct Run {
        Duration since{};
        Value customer{};  // null: it does not count for `max_running`
    };

    struct Skill {
        std::vector<Duration> starts;   // the earliest possible times of those that count
        std::set<std::string> waiting;  // keys of acknowledged tasks
        Duration progress_at{};
    };

    void add_task(std::uint64_t number) override;
    void on_news(std::uint32_t host, const node::AssignmentNews& news) override;
    void drop_runs(std::uint32_t host) override;

    void apply_policy();
    void probe_hosts();
    void end_run(const RunKey& run);
    void check_running(std::uint32_t host, const Value& customer);
    void check_rate(std::uint32_t host, const std::string& skill);
    [[nodiscard]] bool counts_start(std::uint32_t host) const;
    [[nodiscard]] bool can_stop(std::uint32_t host, Duration since) const;

    std::vector<Fault> freezes_;
    // For each host with the policy, when its last answered probe was sent. Responses keep their
    // order while they wait for the disk, so whatever arrives later was decided after that time.
    std::map<std::uint32_t, Duration> probed_at_;
    std::map<RunKey, Run> runs_;
    std::map<std::string, Skill> limited_;
    std::set<std::string> started_;  // keys
    bool clocks_agree_ = true;
    Duration patience_{};
};

}  // namespace starling::sim
