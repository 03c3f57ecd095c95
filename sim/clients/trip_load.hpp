// Tasks without steps that outlast an outage, as the trip of a robot does. A worker gives up when
// it is told to stop. If the plan has a `keep_worker`, this load sets the first policy.
//
// Invariants:
//   silence_is_no_crash  an attempt ends as `crashed` only on a host whose process ended. Plans
//                        with lies, relays or new addresses are excused, as these fake refusals
//   kept_runs_stay       no lease is lost and no run begins beside another one, if the faults are
//                        partitions, pauses and restarts that end before `keep_worker` has passed
//
// These hold in a plan whose only faults are partitions and pauses:
//   oldest_runs_go_on    a run that began in a calm time is never stopped in favour of a newer one
//   one_run_goes_on      once the mesh has healed, no task has two runs
//   trips_end            every acknowledged task is done at the survey, if it had the time
//
// Not thread safe.
#pragma once

#include "sim/clients/worker_load.hpp"
#include "sim/plan/plan.hpp"

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace starling::sim {

class TripLoad final : public WorkerLoad {
public:
    // A trip takes between half of this and all of it.
    static constexpr Duration trip_max = std::chrono::seconds{20};

    TripLoad(const LoadSetup& setup, const Plan& plan, std::vector<NodeId> ids, Findings& findings);

    void conclude(Duration /*now*/) override {}  // the responses to the survey are judged at once

private:
    struct Run {
        std::uint32_t host = 0;
        std::string epoch;
        Duration since{};
    };

    void add_task(std::uint64_t number) override;
    void on_news(std::uint32_t host, const node::AssignmentNews& news) override;
    void drop_runs(std::uint32_t host) override;
    void survey(Duration now, Clients& clients) override;

    void apply_policy();
    void on_stop(std::uint32_t host, const Award& award);
    // Returns false if the run has already ended.
    bool end_run(const Award& award);
    void check_single_runs();
    void judge(const TaskInfo& task);
    [[nodiscard]] bool is_calm_around(Duration time) const;

    std::vector<NodeId> ids_;
    std::vector<Fault> faults_;
    Duration keep_worker_;
    Duration settles_within_;
    bool may_fake_refusals_;
    bool has_only_outages_;
    bool has_policy_ = false;
    Duration last_start_{};
    std::map<std::string, std::vector<Run>> runs_;  // by task, oldest first
    std::set<std::string> acknowledged_;
    std::set<std::string> crashed_;  // ids of nodes
};

}  // namespace starling::sim
