// The operations that concern several tasks of a graph.
//
//   an offer with `after` ──> every predecessor is looked up ──> the offer goes on, or is refused
//   requeue ──> the dead dependents are collected ──> each is requeued after its predecessors
//
// Invariants:
//   I1  A task is offered only after its predecessors, so a graph has no cycle.
//
// Errors: task_not_found, needs_key, invalid, and those of a requeue. Not thread safe.
#pragma once

#include "auction/auctions.hpp"
#include "node/calls/steps.hpp"
#include "node/kit/service.hpp"

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

namespace starling::node {

class GraphService final : public Service {
public:
    using Asks = std::tuple<GraphRequeueAsk>;
    using Offer = std::function<void(const TaskOfferAsk& ask, const Turn& turn)>;

    explicit GraphService(const Cores& cores) : auctions_(cores.auctions), calls_(cores.calls) {}

    // Either answers the call, or runs `offer`. In the offer, a name that looks like an id is one.
    void find_predecessors(CallId call, const TaskOfferAsk& ask, Offer offer, const Turn& turn);

    void on(CallId call, const GraphRequeueAsk& ask, const Turn& turn);

    void on_call_ended(CallId call) override { offers_.erase(call); }

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::own_input; }

private:
    struct Offering {
        TaskOfferAsk ask;
        Offer offer;
        std::size_t awaited = 1;
    };

    struct Requeuing {
        std::string root{};
        bool is_root_dead = false;
        std::deque<std::string> unsearched{};
        std::map<std::string, std::set<std::string>> dependents{};  // and their predecessors
        std::deque<std::string> order{};
        RequeuedTasks requeued{};
        DeadLetterRequeueAsk of_root{};
        std::map<std::string, std::uint64_t> offered_ms{};  // of the dependents
    };

    [[nodiscard]] bool is_here_with_key(const TaskId& task) const;
    void look_up(CallId call, std::size_t place, bool as_key);
    void on_found(CallId call, const Turn& turn);

    void search(CallId call, const std::string& after);
    static void sort(Requeuing& requeuing);
    void requeue_next(CallId call, const Turn& turn);
    void give_up(CallId call, Error error, const Turn& turn);

    const auction::Auctions& auctions_;
    ServiceCalls& calls_;
    std::map<CallId, Offering> offers_;
    std::map<CallId, Requeuing> requeues_;  // they go on if their caller disconnects
};

}  // namespace starling::node
