// Finds the cycles in which tasks wait for each other's results, or for their turns under an order
// key. It searches for local handlers, and on a voter for tasks that wait for their turn, and for
// subtasks that wait for their predecessors.
//
//   a wait has lasted 2 s ──> walk: what does the awaited task wait for, and so on ──> rest
//
// Invariants:
//   I1  A wait is the victim only if two walks in a row find the same cycle, and it has the highest
//       rank in that cycle. So the nodes of a cycle choose one victim.
//   I2  A walk visits at most 64 tasks, and the rests between walks double up to 30 s.
//   I3  A handler's call ranks above a wait for a turn, because its end leaves all tasks alive.
//       Otherwise the later wait ranks higher. A subtask's wait for its predecessors ranks lowest,
//       and alike for all, so each such subtask of a cycle may be a victim.
//   I4  The search of such a subtask does not follow a predecessor that is a subtask too. A cycle
//       through an order key then has another searcher, and a large graph stays cheap.
//
// Not thread safe.
#pragma once

#include "auction/auctions.hpp"
#include "node/kit/service.hpp"
#include "node/kit/service_calls.hpp"
#include "node/kit/turn.hpp"
#include "node/kit/write_hook.hpp"

#include <compare>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

class DeadlockSearch {
public:
    struct Victim {
        CallId call;
        std::vector<TaskId> cycle;  // it begins with the task of the handler
    };

    // Sets OrderHook::deadlock_of.
    explicit DeadlockSearch(const Cores& cores);

    // In this call, the handler of `waiter` waits for the task of `wait`.
    void add(CallId call, const TaskId& waiter, const auction::Wait& wait, BootTime now);
    void remove(CallId call);

    // False: no walk has asked for this.
    bool on_shown(const auction::Shown& shown, const Turn& turn);

    [[nodiscard]] std::vector<Victim> on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    // How a walk has reached a task.
    struct Edge {
        bool is_call = false;
        std::uint64_t since_ms = 0;  // zero for a wait that is never a victim
        TaskId from;

        // NOLINTNEXTLINE(readability-implicit-bool-conversion): clang 14 reports the generated code
        friend auto operator<=>(const Edge&, const Edge&) = default;  // I3
    };

    struct Search {
        Edge own;
        TaskId awaited;
        std::string order_key{};  // if it waits for its turn, `awaited` changes with the queue
        Duration rest{};
        std::map<TaskId, Edge> reached{};
        std::deque<TaskId> unvisited{};
        std::size_t visits = 0;
        std::vector<TaskId> last_cycle{};
        bool is_victim = false;
        bool has_started = false;  // of a dependent

        // The task is a subtask that waits for the predecessors in its `after`.
        [[nodiscard]] bool is_of_dependent() const { return !own.is_call && order_key.empty(); }
    };

    [[nodiscard]] std::vector<TaskId> deadlock_of(const TaskId& task, const std::string& key,
                                                  std::uint64_t since_ms, BootTime now);
    void begin_walk(CallId call, const Turn& turn);
    void walk(CallId call, const Turn& turn);
    void visit(Search& search, const auction::TaskView& view, const Turn& turn) const;
    void end_walk(CallId call, Search& search, BootTime now);

    auction::Offers& tasks_;
    const auction::Announcer& announcer_;
    auction::Duties& duties_;
    const OrderHook& queues_;
    ServiceCalls& calls_;
    std::map<CallId, Search> searches_;
    std::map<TaskId, CallId> queued_;  // the searches of tasks that wait for their turn
    Timers<CallId> walks_;
    std::map<CallId, CallId> shows_;  // the search of each
    std::vector<Victim> victims_;
};

}  // namespace starling::node
