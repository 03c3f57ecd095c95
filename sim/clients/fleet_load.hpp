// Robots that share volatile poses and offer tasks without a quorum. This load replaces the policy.
//
// Invariants, at the end of a run:
//   poses_are_current        every node shows the last pose of each process that still runs
//   poses_expire             no node shows a volatile value whose time is over
//   local_tasks_end          an acknowledged task is done or dead, unless its node lost its disk
//   local_tasks_count_once   one result is accepted, and it is the one that the task shows
//   ephemeral_is_removed     no node lists an ephemeral member that has long been gone
//
// Not thread safe.
#pragma once

#include "sim/clients/worker_load.hpp"
#include "sim/plan/plan.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace starling::sim {

class FleetLoad final : public WorkerLoad {
public:
    FleetLoad(const LoadSetup& setup, const Plan& plan, Findings& findings);

    void conclude(Duration now) override;

private:
    struct Robot {
        std::uint64_t process = 0;
        bool has_rule = false;
        std::optional<std::int64_t> pose{};  // the last one that was acknowledged
    };

    struct Errand {
        std::uint32_t host = 0;
        std::string id{};  // empty until it is acknowledged
        std::set<std::int64_t> accepted{};
        std::optional<TaskInfo> shown{};
    };

    void add_task(std::uint64_t number) override;
    void on_news(std::uint32_t host, const node::AssignmentNews& news) override;
    void drop_runs(std::uint32_t host) override;
    void survey(Duration now, Clients& clients) override;

    void offer(std::size_t errand);
    void apply_policy();
    void move_robots();
    void write_pose(std::uint32_t host);
    void check_poses(std::uint32_t host, const EntryPage& page);
    [[nodiscard]] std::string pose_key(std::uint32_t host) const;

    std::vector<Robot> robots_;
    std::vector<Errand> errands_;
    std::set<std::uint32_t> losers_;  // of their disks
    bool awaits_removal_ = false;
    std::int64_t last_number_ = 0;  // of all poses and results
};

}  // namespace starling::sim
