// Applies the stored choices that end the blocks of locks and reservations.
//
// Invariants:
//   I1  The choices of a task apply in their order, and each is repeated until a quorum has it.
//   I2  That goes on after the run has ended.
//
// Errors: step_malformed. Not thread safe.
#pragma once

#include "node/services/steps/owned_waits.hpp"
#include "node/services/steps/run_steps.hpp"

#include <deque>

namespace starling::node {

[[nodiscard]] std::optional<Error> fault_in_block_choice(RunSteps& run, const TaskChoice& choice);

class BlockChoices {
public:
    using Then = std::function<void(const Turn& turn)>;

    // Something that a discarded run may have left open. `released` ends a block, and `gave_up`
    // withdraws a wait that has no result.
    struct Leftover {
        TaskChoice choice;
        std::optional<auction::Wait> wait;
    };

    // Both outlive this object.
    BlockChoices(OwnedWaits& owned, ServiceCalls& calls) : owned_(owned), calls_(calls) {}

    void apply(RunSteps& run, const TaskChoice& choice, const Turn& turn);
    // The same for the settlement of a stopped run, which is no choice.
    void settle(const TaskHoldRecord& record, const Turn& turn);
    // Applies those that an earlier run may only have stored.
    void catch_up(RunSteps& run, const Turn& turn);
    void end_leftovers(RunSteps& run, const std::vector<Leftover>& left, const Turn& turn);

    [[nodiscard]] bool is_applying(const TaskId& task) const { return queues_.contains(task); }

    // Runs `then` when the task's choices so far have been applied, perhaps at once.
    void after(const TaskId& task, Then then, const Turn& turn);

    void on_tick(const Turn& turn);

    [[nodiscard]] std::optional<BootTime> next_deadline() const { return due_.next(); }

private:
    struct Job {
        TaskChoice choice;
        std::optional<auction::Wait> wait;
        OwningRun run;
        std::optional<TaskHoldRecord> settlement{};  // instead of those
        std::vector<Then> waiting{};
    };

    void on_applied(const TaskId& task, bool is_done, const Turn& turn);

    OwnedWaits& owned_;
    ServiceCalls& calls_;
    std::map<TaskId, std::deque<Job>> queues_;
    Timers<TaskId> due_;
};

}  // namespace starling::node
