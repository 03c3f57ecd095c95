// Finds the cycles in which local handlers wait for tasks that wait for them.
//
//   a handler has waited 2 s ──> walk: what does the awaited task wait for, and so on ──> rest
//
// Invariants:
//   I1  A wait is the victim only if two walks in a row find the same cycle, and no offer in that
//       cycle began to wait later. So the nodes of a cycle choose one victim.
//   I2  A walk visits at most 64 tasks, and the rests between walks double up to 30 s.
//
// Not thread safe.
#pragma once

#include "auction/auctions.hpp"
#include "node/kit/service.hpp"
#include "node/kit/service_calls.hpp"
#include "node/kit/turn.hpp"

#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

namespace starling::node {

class DeadlockSearch {
public:
    struct Victim {
        CallId call;
        std::vector<TaskId> cycle;  // it begins with the task of the handler
    };

    explicit DeadlockSearch(const Cores& cores)
        : tasks_(cores.auctions.offers()),
          announcer_(cores.auctions.announcer()),
          calls_(cores.calls) {}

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
        TaskId from;
        std::uint64_t since_ms = 0;  // zero unless it is an offer
    };

    struct Search {
        TaskId waiter;
        TaskId awaited;
        std::uint64_t since_ms = 0;
        Duration rest{};
        std::map<TaskId, Edge> reached{};
        std::deque<TaskId> unvisited{};
        std::vector<TaskId> last_cycle{};
    };

    void walk(CallId call, const Turn& turn);
    static void visit(Search& search, const auction::TaskView& view);
    void end_walk(CallId call, Search& search, BootTime now);

    auction::Offers& tasks_;
    const auction::Announcer& announcer_;
    ServiceCalls& calls_;
    std::map<CallId, Search> searches_;
    Timers<CallId> walks_;
    std::map<CallId, CallId> shows_;  // the search of each
    std::vector<Victim> victims_;
};

}  // namespace starling::node
