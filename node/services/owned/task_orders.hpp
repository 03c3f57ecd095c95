// Runs the tasks with one order key one at a time. The key names a lock, which each life of such a
// task requests with its offer, awaits before its first run, and holds until it has ended.
//
//   stored ──its offer, or a voter──> queued ──first──> runs ──ended, and stopped──> the next runs
//
// Invariants:
//   I1  A task leaves its queue only when it has ended and none of its handlers still runs.
//   I2  Voters add a task only after its offer has had time to, so that offers decide the order.
//   I3  An empty queue is deleted at the next visit. Until then it names the last task's writes.
//
// Not thread safe.
#pragma once

#include "node/kit/write_hook.hpp"
#include "node/services/owned/task_locks.hpp"

#include <optional>
#include <span>
#include <string>
#include <vector>

namespace starling::node {

class TaskOrders {
public:
    // Gets nothing if it is the task's turn, and otherwise when to test again; zero: at the news.
    using Then = std::function<void(std::optional<Duration> again, const Turn& turn)>;

    // Sets WriteHooks::orders. `owners` and `news` are as for TaskLocks.
    TaskOrders(const Cores& cores, Owners& owners, std::vector<std::uint64_t>& news);

    // Tests a wait of auction::wait_for_order().
    void probe(const auction::Wait& wait, const Then& then, const Turn& turn);

    // An Owners::Visit.
    bool visit(const Possession& owned, OwnerState owner, const Turn& turn);

    void on_tick(const Turn& turn) { locks_.on_tick(turn); }

    [[nodiscard]] std::optional<BootTime> next_deadline() const { return locks_.next_deadline(); }

private:
    [[nodiscard]] std::optional<Error> refusal(const std::string& key, const TaskId& task,
                                               std::span<const TaskId> waiters, const Turn& turn);
    void join(const std::string& key, const OrderHook::Place& place,
              const OrderHook::Joined& joined, const Turn& turn);

    ServiceCalls& calls_;
    TaskLocks locks_;
};

}  // namespace starling::node
