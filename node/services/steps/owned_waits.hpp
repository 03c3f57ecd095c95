// The waits for a lock, a reservation or a vote, as the step log has them. The records that hold
// these things for a task are in services/owned.
//
// Invariants:
//   I1  Every operation may be repeated, also by a later run.
//   I2  Each callback runs exactly once, perhaps inside the call.
//
// Not thread safe.
#pragma once

#include "node/services/owned/task_holds.hpp"
#include "node/services/owned/task_locks.hpp"
#include "node/services/owned/task_orders.hpp"
#include "node/services/owned/task_votes.hpp"
#include "node/services/steps/run_steps.hpp"
#include "node/services/steps/wait_probes.hpp"

#include <utility>

namespace starling::node {

[[nodiscard]] auction::Owned owned_by(const TaskWait& request);

// Completes the opening of a wait. `id` must differ for each opening.
void describe_owned(auction::Wait& wait, const TaskWait& request, std::string id);

class OwnedWaits {
public:
    // An error means that the wait could not be opened.
    using Started = std::function<void(Result<Probed> probed, const Turn& turn)>;

    explicit OwnedWaits(const Cores& cores);

    // Errors: step_malformed, and those of an invalid reservation or vote.
    [[nodiscard]] std::optional<Error> fault_in(const RunSteps& run, const TaskWait& request) const;

    // Gives the opening of a reservation its place in the queue of the limit, if it is to wait.
    void enqueue(auction::Wait& wait, const TaskWait& request, Moment now) const;

    [[nodiscard]] OwningRun run_of(const RunSteps& run);

    // Starts or tests the wait of a run. An opening that is of an earlier life either ends at once,
    // or is pending and has to be replaced, unless it has time `left`. With lock_interrupted, it
    // also dead-letters the task.
    void pursue(const RunSteps& run, const NamedStep& step, const Started& then, const Turn& turn);
    // Tests the wait of a suspended task.
    void probe(const auction::Wait& wait, const WaitProbes::Then& then, const Turn& turn);

    // Ends a wait whose outcome the handler has not used.
    void abandon(const auction::Wait& wait, const OwningRun& run, const OwnedDone& done,
                 const Turn& turn);
    // Applies a choice about the block of this wait. Without one, the choice names a reservation.
    void apply(const TaskChoice& choice, const auction::Wait* wait, const OwningRun& run,
               const OwnedDone& done, const Turn& turn);

    // Applies the settlement of a run that was stopped inside the block.
    void settle(const TaskHoldRecord& record, const OwnedDone& done, const Turn& turn) {
        holds_.store(record, HoldWrite::stopped, done, turn);
    }

    // Whether an earlier run may have stored this `released` without applying it.
    [[nodiscard]] bool may_lack(const TaskChoice& choice, const auction::Wait* wait,
                                const OwningRun& run, const Turn& turn);

    void list_locks(CallId call, const TaskLocksAsk& ask, const Turn& turn) {
        locks_.list(call, ask, turn);
    }

    // The task may have ended.
    void look_at(const TaskId& task, BootTime now) { owners_.look_at(task, now); }

    // The topics of the waits that may have ended.
    [[nodiscard]] std::vector<std::uint64_t> take_news() { return std::exchange(news_, {}); }

    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    // Error deadlock: a task above this subtask holds the lock, and would wait for it for ever.
    void join(const RunSteps& run, const auction::Wait& wait, const OwnedThen& then,
              const Turn& turn);
    void reserve(const RunSteps& run, const NamedStep& step, const Started& then, const Turn& turn);
    void probe_hold(const auction::Wait& wait, const WaitProbes::Then& then, const Turn& turn);
    void resume(const RunSteps& run, const NamedStep& step, const Started& then, const Turn& turn);
    [[nodiscard]] OwnedThen as_probed(const auction::Wait& wait, Started then);
    bool visit(const Possession& owned, OwnerState owner, const Turn& turn);

    auction::Workers& workers_;
    const auction::Custodian& custodian_;
    ServiceCalls& calls_;
    Blobs& blobs_;
    const gossip::Gossip& gossip_;
    std::vector<std::uint64_t> news_;
    Owners owners_;
    TaskLocks locks_;
    TaskOrders orders_;
    TaskHolds holds_;
    TaskVotes votes_;
};

}  // namespace starling::node
