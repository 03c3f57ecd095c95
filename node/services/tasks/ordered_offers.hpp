// Gives each offer or requeue with an order key its place in that key's queue, before the client
// gets the acknowledgement.
//
//   expect() ──the replicas have the task──> hold() ──earlier offers are placed──> join ──> `tell`
//
// Invariants:
//   I1  The offers of this node join a queue in the order of their arrival. A requeued task goes
//       before the waiting tasks that were offered after it.
//   I2  A queue names only stored tasks, so an interrupted offer blocks nothing. The voters add a
//       stored task that its offer has not placed (services/owned/task_orders.hpp).
//
// Not thread safe.
#pragma once

#include "auction/auctions.hpp"
#include "node/calls/work.hpp"
#include "node/kit/service.hpp"
#include "node/kit/write_hook.hpp"

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

namespace starling::node {

class OrderedOffers {
public:
    // Gets the verdict `unknown` if the task may lack its place.
    using Tell = std::function<void(const auction::Acknowledged& acknowledged, TaskInfo info,
                                    const Turn& turn)>;

    OrderedOffers(const Cores& cores, Tell tell);

    // Errors: deadlock, lock_queue_full.
    [[nodiscard]] std::optional<Error> refusal(const auction::TaskSpec& spec, bool is_awaited,
                                               const Turn& turn) const;

    // The error `deadlock` if the unfinished task can run only after `waiter`, a running task.
    [[nodiscard]] std::optional<Error> refusal_of_wait(const TaskInfo& task, const TaskId& waiter,
                                                       const Turn& turn) const;

    // Does nothing if the key is empty. A call that is expected already keeps its line.
    void expect(CallId call, const std::string& key, bool is_requeue = false);
    // False: the acknowledgement need not wait.
    [[nodiscard]] bool hold(const auction::Acknowledged& acknowledged, const TaskInfo& info,
                            const Turn& turn);
    void forget(CallId call);

    // Names the task whose turn it is in the wait of a later one.
    void describe(TaskInfo& info, const Turn& turn) const;

    void on_tick(const Turn& turn);

    [[nodiscard]] std::optional<BootTime> next_deadline() const {
        return changed_.empty() ? std::nullopt : std::optional(BootTime{});
    }

private:
    struct Offer {
        std::string key;
        auction::Acknowledged acknowledged{};
        TaskInfo info{};
        std::optional<std::uint32_t> life{};  // known once it is ready to join
        std::uint64_t offered_ms = 0;
        bool is_requeue = false;
    };

    void on_peeked(CallId call, const Result<TaskInfo>& task, const Turn& turn);
    void advance(const std::string& key, const Turn& turn);
    void finish(CallId call, bool is_placed, const Turn& turn);

    const auction::Workers& workers_;
    const auction::Announcer& announcer_;
    ServiceCalls& calls_;
    const OrderHook& queues_;
    Tell tell_;
    std::map<CallId, Offer> offers_;
    std::map<std::string, std::deque<CallId>> lines_;  // those that have not begun to join
    std::set<std::string> changed_;                    // lines that have lost an offer
};

}  // namespace starling::node
