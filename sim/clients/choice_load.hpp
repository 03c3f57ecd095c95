// Durable tasks whose workers record and replay their choices. A handler is a list of blocks:
//
//   fallback  tries a step, which may fail, and then runs another one
//   race      gives up a wait that may have copied an event, and opens a second wait for that event
//   subtask   awaits a subtask, or gives it up
//   lock      runs a step under a lock that all tasks share, and may end without releasing it
//
// Until the mesh heals, runs fail and are handed over, and a client cancels and requeues tasks.
//
// Invariants, besides those of sim/checks/choice_account.hpp and sim/checks/step_account.hpp:
//   subtasks_resume     a wait has one subtask in all lives of its task, which thus keeps its steps
//   step_keys_stay      a step has one idempotency key
//   replayed_tasks_end  once the faults have stopped, some task makes progress within `patience`
//                       until all have ended. So no lock or subtask outlives its task
//
// The first two do not apply across a requeue from a step. Not thread safe.
#pragma once

#include "sim/checks/choice_account.hpp"
#include "sim/checks/epoch_watch.hpp"
#include "sim/clients/worker_load.hpp"
#include "sim/plan/plan.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace starling::sim {

class ChoiceLoad final : public WorkerLoad {
public:
    // `watch` outlives it.
    ChoiceLoad(const LoadSetup& setup, const Plan& plan, const EpochWatch& watch,
               Findings& findings);

    void conclude(Duration now) override;

private:
    enum class BlockKind : std::uint8_t { fallback, race, subtask, lock };

    struct Block {
        BlockKind kind{};
        std::string name{};
        std::size_t subtask = 0;  // its handler
    };

    struct Handler {
        TaskId root{};
        std::vector<Block> blocks{};
        std::optional<TaskId> task{};  // the first one that ran it
    };

    struct Task {
        bool may_be_restarted = false;
        std::map<std::string, std::string> keys{};  // by step
        std::set<std::string> progress{};
        std::string unfinished = "not shown";  // its state at the survey; empty: it has ended
    };

    struct Run {
        std::uint64_t number = 0;
        std::uint32_t host = 0;
        Award award{};
        StepAccount::Log log{};
        std::size_t handler = 0;
        std::vector<TaskChoice> choices{};
        std::uint32_t next_choice = 0;
        std::uint32_t acknowledged = 0;  // the choices below this number
        std::map<std::string, TaskStep> results{};
        std::set<std::string> begun{};  // by this run

        void choose(ChoiceKind how, const std::string& name, TaskStepKind kind = {});
        [[nodiscard]] bool has(ChoiceKind how, const std::string& name) const;
        [[nodiscard]] RunChoices unsent() const;
    };

    void add_task(std::uint64_t number) override;
    void on_news(std::uint32_t host, const node::AssignmentNews& news) override;
    void drop_runs(std::uint32_t host) override;
    void survey(Duration now, Clients& clients) override;

    std::size_t draw_handler(const TaskId& root, std::uint64_t depth);
    void requeue_later(const TaskId& id);
    void note_progress(const TaskId& id, const std::string& what);
    void start(std::uint32_t host, const TaskId& id, const Assignment& assignment);
    void go_on(Run& run);

    // Each of these returns true if the run is past it. Otherwise it has sent a request, or has
    // ended the run.
    bool pass(Run& run, const Block& block);
    bool pass_step(Run& run, const std::string& name, bool may_fail);
    bool pass_race(Run& run, const std::string& name);
    bool pass_wait(Run& run, const TaskWait& wait);

    // They call `then` only if the run still exists, and if its request has counted.
    template <class Then>
    void later(const Run& run, Then then);
    template <class Ask, class Then>
    void request(Run& run, Ask message, Then then);
    template <class Then>
    void begin(Run& run, const TaskWait& call, Then then);

    void work_on(Run& run, const std::string& name, bool may_fail);
    void take(Run& run, const std::vector<TaskStep>& steps);
    void suspend(Run& run, const std::vector<std::string>& names);
    void fail(Run& run, const std::string& escaped, bool retry);
    void stop(const Run& run);
    [[nodiscard]] bool disturbs(std::uint32_t one_in);
    [[nodiscard]] StepAccount::Witness witness(const Run& run) const;

    const EpochWatch& watch_;
    StepAccount steps_;
    ChoiceAccount account_;
    Duration patience_;
    Duration progress_at_{};
    std::vector<Handler> handlers_;
    std::map<TaskId, Task> tasks_;  // that were acknowledged or assigned
    std::map<std::uint64_t, Run> runs_;
    std::size_t numbers_ = 0;  // of runs and values
};

}  // namespace starling::sim
