// Durable tasks with steps, waits, subtasks, graphs and checks, and the workers that run them.
//
//   step_load.cpp     offers, cancels and requeues tasks, publishes events, and judges the ends
//   step_workers.cpp  runs the programs (step_programs.hpp) and the acceptance checks
//
// Every run records fresh values, a few of them blobs. It awaits its waits or suspends. Until the
// mesh heals it sometimes fails, and some runs go on after they were told to stop. The workers
// send no choices, like plain HTTP workers; those of choice_load.hpp do.
//
// Invariants, besides those of sim/checks/step_account.hpp:
//   tasks_follow_predecessors  a task starts after its predecessors have ended, and if they had to
//                              be done, with their results
//   waits_take_their_time      no sleep or timeout ends early, and no task starts before `at_ms`
//   subtasks_are_offered_once  one wait has one subtask in each life of its task
//   subtasks_end_with_parents  a subtask has ended within `patience` of its parent's end
//   durable_tasks_end          once the faults have stopped, a task ends or records a step within
//                              `patience`, unless it waits for another task. It is cancelled or out
//                              of attempts only if a client gave a reason
//
// A wait for an event is excused if the event may be gone, and a wait for a time by as much as the
// plan moves the clocks of a majority. Not thread safe.
#pragma once

#include "node/calls/steps.hpp"
#include "sim/checks/epoch_watch.hpp"
#include "sim/checks/step_account.hpp"
#include "sim/clients/step_programs.hpp"
#include "sim/clients/worker_load.hpp"
#include "sim/plan/plan.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::sim {

class StepLoad final : public WorkerLoad {
public:
    static constexpr const char* skill = "durable";
    static constexpr const char* check_skill = "durable-check";

    // `watch` outlives it.
    StepLoad(const LoadSetup& setup, const Plan& plan, const EpochWatch& watch, Findings& findings);

    void conclude(Duration now) override;

private:
    static constexpr const char* event_type = "durable/event";
    static constexpr const char* order_invariant = "tasks_follow_predecessors";
    static constexpr const char* time_invariant = "waits_take_their_time";
    static constexpr const char* once_invariant = "subtasks_are_offered_once";

    struct Task {
        std::optional<std::size_t> program{};  // empty: an acceptance check
        TaskOffer offer{};                     // empty if a node made it
        std::optional<TaskId> parent{};
        std::uint32_t offers = 0;
        bool exists = false;  // it was acknowledged or assigned
        bool has_failed = false;
        bool may_be_cancelled = false;
        Duration busy_until{};                    // its last progress, or the end of its sleep
        std::map<std::string, Duration> due{};    // the earliest end of each sleep and timeout
        std::set<std::string> progress{};         // what has counted as progress
        std::optional<Result<TaskInfo>> shown{};  // at the survey

        [[nodiscard]] bool has_ended() const;
    };

    struct Sent {
        std::uint32_t host = 0;
        std::string version;
        Duration at{};
    };

    struct Run {
        std::uint32_t host = 0;
        Award award{};
        StepAccount::Log log{};
        std::size_t stage = 0;  // the next one
        StepDigests steps{};    // on which its result depends
        std::set<std::string> recorded{};
        std::vector<std::string> open{};
        std::size_t saved = 0;
        std::uint32_t calls = 0;   // of the current stage that have no answer yet
        bool is_stubborn = false;  // it ignores that it should stop
        bool is_replaced = false;
    };

    void survey(Duration now, Clients& clients) override;
    [[nodiscard]] static TaskOffer offer_of(std::size_t program);

    // step_load.cpp
    void add_task(std::uint64_t number) override;
    void offer(const TaskId& id);
    void publish(std::size_t program);
    void cancel(const TaskId& id);
    void requeue_later(const TaskId& id);
    void answer_questions(const TaskId& id);
    void note_progress(const TaskId& id, const std::string& what, Duration lasts = {});
    void note_result(const TaskId& id, const Value& result, std::uint32_t host);
    void check_reason(const TaskId& id, const Task& task);
    void check_ended(const char* invariant, const TaskId& id, Duration since);
    [[nodiscard]] std::optional<Duration> unblocked_at(const TaskId& id, const Task& task) const;
    [[nodiscard]] std::optional<Duration> events_at(std::size_t program) const;

    // step_workers.cpp
    void drop_runs(std::uint32_t host) override;
    void on_news(std::uint32_t host, const node::AssignmentNews& news) override;
    void start(std::uint32_t host, const TaskId& id, const Assignment& assignment);
    void review(std::uint32_t host, const TaskId& id, const Assignment& assignment);
    void check_start(std::uint32_t host, const Task& task, const Assignment& assignment);
    void check_time(const std::string& what, std::uint32_t host, Duration due, Duration error);
    void take_step(Run& run, const TaskStep& step);
    void go_on(std::uint64_t number);
    void begin_stage(std::uint64_t number);
    void write(std::uint64_t number, const std::string& name);
    void open(std::uint64_t number, const StepOperation& operation, bool suspends);
    void await(std::uint64_t number);
    void suspend(std::uint64_t number, const std::optional<TaskWait>& wait);
    void on_waits(std::uint64_t number, const Result<WaitReport>& report);
    void check_error(const Run& run, const Error& error);
    void finish(std::uint64_t number);
    void fail(std::uint64_t number, bool retry);
    void give_up(std::uint64_t number);
    [[nodiscard]] Value padded(std::size_t number);
    [[nodiscard]] StepAccount::Witness witness(const StepAccount::Log& log,
                                               std::uint32_t host) const;

    const EpochWatch& watch_;
    StepAccount account_;
    Duration patience_;
    Duration majority_clock_error_;
    Duration clock_error_;  // of any host
    std::vector<StepProgram> programs_;
    std::map<std::size_t, std::vector<Sent>> published_;  // by program: acknowledged events
    std::map<TaskId, Task> tasks_;
    std::vector<std::string> acknowledged_;                           // keys
    std::map<std::pair<std::size_t, std::string>, TaskId> subtasks_;  // by program and parent life
    std::set<std::uint32_t> gone_;  // hosts that are down at the survey
    std::map<std::uint64_t, Run> runs_;
    std::size_t numbers_ = 0;  // of runs, values and events
};

}  // namespace starling::sim
