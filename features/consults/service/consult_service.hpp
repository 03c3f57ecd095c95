// The requesting side of consultations: asks an agent by name for one answer on a topic.
//
//   searching ──handler found──> sent ──`working`──> polled every second ──answer──> done
//       ^                          └──────────┴── handler gone, node dead or silent for 3 s
//       └─────────────────────────────────────────────┘
//
// Invariants:
//   I1  A call gets one response, at its deadline at the latest, unless it is ended. The deadline
//       moves while the handler's node reports that the request is queued.
//   I2  A request is open at one node at a time, as far as this node can reach the others.
//   I3  An answer is accepted only from a node that may speak for the agent.
//
// Nothing is stored. Not thread safe.
#pragma once

#include "features/consults/calls.hpp"
#include "features/consults/service/consult_frames.hpp"
#include "features/consults/service/handler_finder.hpp"
#include "node/kit/position.hpp"
#include "node/kit/service.hpp"

#include <map>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

namespace starling::node {

class ConsultService final : public Service {
public:
    using Asks = std::tuple<ConsultAsk>;
    using Frames = std::tuple<HandlerFound, ConsultReplied>;

    explicit ConsultService(const Cores& cores);

    void on(CallId call, const ConsultAsk& ask, const Turn& turn);
    void on(const NodeId& from, const HandlerFound& found, const Turn& turn);
    void on(const NodeId& from, const ConsultReplied& reply, const Turn& turn);

    void on_member(const gossip::MemberChange& change, const Turn& turn) override;
    void on_call_ended(CallId call) override;
    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::any_input_before_deadline; }

private:
    struct Request {
        CallId call;
        ConsultOpened frame;
        BootTime until{};
        bool waits_for_agent = true;
        std::optional<NodeId> node{};  // the last one that it was sent to
        bool is_searching = true;
        bool has_arrived = false;  // the node said that it has the request
        BootTime heard{};          // from that node
        BootTime look_at{};
        Duration within{};       // the handler's time
        bool is_queued = false;  // according to the last reply
    };

    // Returns the end of a request that is over.
    [[nodiscard]] std::optional<Consulted> advance(Request& request, const Turn& turn);
    static void move_deadline(Request& request, ConsultState state, BootTime now);
    void search_again(Request& request, BootTime now);

    const gossip::Gossip& gossip_;
    const StandingRules& rules_;
    Position position_;
    HandlerFinder finder_;
    ConsultNumber last_;
    std::map<std::uint64_t, Request> requests_;  // by ConsultNumber::count
    std::vector<std::pair<NodeId, ConsultNumber>> cancelled_;
};

}  // namespace starling::node
