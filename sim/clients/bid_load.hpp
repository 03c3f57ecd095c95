// Clients that offer tasks with `require` and `prefer`, and workers that bid for them.
//
// Each host has two workers. One has a fixed bid, meets every requirement and always works. The
// other has a bid function that prices or declines by the payload and by its earlier tasks. Until
// the faults end, that function is sometimes late, throws, bids NaN or disconnects, and its handler
// sometimes fails, declines, asks for a retry or stops cleanly. On every third host the handler
// always fails.
//
// Invariants:
//   workers_meet_require     a task reaches only a worker whose labels and bid meet its `require`
//   only_valid_bids_win      a task reaches a worker only with the valid bid that it made for it
//   bids_are_fresh           and only if it made that bid after it had got all of its earlier tasks
//   only_failures_cost       a task is a dead letter for its attempts only after that many failures
//   tasks_with_bids_end      an acknowledged task has ended by the survey, if it had the time
//
// Not thread safe.
#pragma once

#include "node/calls/work.hpp"
#include "sim/checks/task_check.hpp"
#include "sim/clients/paced_load.hpp"
#include "sim/plan/plan.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::sim {

class BidLoad final : public PacedLoad {
public:
    // `moves` knows which tasks were lost with a disk, and outlives this.
    BidLoad(const LoadSetup& setup, const Plan& plan, const TaskCheck& moves, Findings& findings);

    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;
    void on_crash(std::uint32_t host) override;
    void conclude(Duration now) override;

private:
    struct Task {
        std::size_t requirement = 0;
        Duration offered{};
        std::optional<TaskId> id{};  // once acknowledged
        std::uint32_t failures = 0;
        std::optional<TaskInfo> shown{};
    };

    struct Worker {
        bool has_function = false;
        std::size_t assigned = 0;
        std::set<std::size_t> priced{};  // tasks, since its last assignment
    };

    // A worker's delayed action: it sends the request, or disconnects if there is none.
    struct Action {
        CallKey worker;
        Bytes request;
        bool disconnects = false;
    };

    void work(Duration now, Clients& clients) override;
    void survey(Duration now, Clients& clients) override;
    [[nodiscard]] std::optional<Duration> next_timer() const override;

    void apply_policy(Duration now, Clients& clients);
    void serve_everywhere(Clients& clients);
    void offer(Duration now, Clients& clients);
    void on_bid_request(const CallKey& worker, const BidRequest& request, Duration now);
    void on_assignment(const CallKey& worker, const Assignment& assignment, Duration now);
    void check_assignment(std::uint32_t host, const Worker& worker, const Assignment& assignment,
                          Duration now);
    [[nodiscard]] std::optional<std::size_t> task_in(const Value& payload) const;
    // The cost that the bid function on this host asks. Empty: it declines.
    [[nodiscard]] std::optional<std::int64_t> cost_of(std::uint32_t host, std::size_t task,
                                                      std::size_t assigned) const;

    const TaskCheck& moves_;
    bool is_joint_;
    bool has_policy_ = false;
    std::set<CallKey> policy_writes_;
    Rng conduct_;
    std::vector<Task> tasks_;
    std::map<CallKey, Worker> workers_;
    std::map<CallKey, std::size_t> offers_;
    std::map<CallKey, std::size_t> questions_;
    std::multimap<Duration, Action> actions_;
    Duration next_round_;  // of starting workers
};

}  // namespace starling::sim
