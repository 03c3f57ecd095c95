// Clients that start small jobs of each kind while a fault is in force, and the workers, consumers,
// readers and electors for them on every host. Half of the tasks, events and messages can be
// handled on any host, and half only on one. A client repeats a request that fails.
//
// Invariants: a job ends within progress_within() of its start, or of the last change of the
// faults, if its ends are healthy and reach each other and a quorum (sim/plan/periods.hpp).
//   tasks_go_on          the client has the result of its task
//   limited_tasks_go_on  the same for a skill with `max_running`
//   groups_go_on         the acknowledgement of an event is accepted
//   schedules_go_on      the result of a later due time is accepted
//   locks_go_on          a lock that other hosts also use is acquired
//   limits_go_on         a reservation is granted
//   votes_go_on          a vote of all hosts is decided
//   mail_goes_on         the acknowledgement of a message is accepted
//
// A task without a key has three replicas, so two faults at once can leave it without a quorum.
// A look is counted only for a job that was open during a fault. Not thread safe.
#pragma once

#include "sim/clients/worker_load.hpp"
#include "sim/plan/periods.hpp"

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::sim {

class ProgressLoad final : public WorkerLoad {
public:
    ProgressLoad(const LoadSetup& setup, const Plan& plan, Findings& findings);

    void conclude(Duration /*now*/) override {}

private:
    enum class Sort : std::uint8_t { task, limited, group, schedule, lock, limit, vote, mail };

    struct Job {
        Sort sort{};
        WorkEnds ends;
        Duration began{};
        std::optional<Duration> ended{};
        bool has_key = false;  // of a task, in its latest offer
    };

    void add_task(std::uint64_t number) override;

    void on_news(std::uint32_t /*host*/, const node::AssignmentNews& /*news*/) override {}

    void drop_runs(std::uint32_t host) override;

    // Repeats the request until it succeeds.
    template <class Ask>
    void insist(std::uint32_t host, const Ask& request);

    // Opens the stream unless the host has one of that name.
    template <class Ask, class Then>
    void attach(std::uint32_t host, const std::string& name, const Ask& request, Then then);

    // Sends the report after some work, and calls `then` if it is accepted.
    template <class Ask>
    void report(std::uint32_t host, const Ask& request, std::function<void()> then);

    void prepare_mesh();
    void attach_all();
    void attach_handlers(std::uint32_t host, const std::string& place);
    void run_task(std::uint32_t host, const Assignment& task);
    void start(std::size_t number);
    void offer(std::size_t number);
    void lock(std::size_t number);
    void reserve(std::size_t number);
    void vote(std::size_t number);
    void end_or_repeat(std::size_t number, bool has_ended);
    void end_job(std::size_t number);
    void look_up(std::size_t number);
    void judge(std::size_t number, const FaultPeriod& period);

    std::vector<FaultPeriod> periods_;
    Duration bound_;
    std::vector<Job> jobs_;
    std::set<std::pair<std::uint32_t, std::string>> attached_;
    std::uint64_t motions_ = 0;
};

}  // namespace starling::sim
