// The answering side of consultations: the handlers that programs have registered at this node, and
// the requests for them.
//
//   early ──causal dependencies arrived──> queued ──free slot──> running ──answer──> answered
//                                            ^─ stream ended, or retry ─┘
//
// A request is dropped when its node closes it, dies or restarts, stops polling for 15 s, or when
// its deadline passes. A handler that runs it then gets `withdrawn`.
//
// A handler that cannot answer now is asked again after a backoff, in which it holds no slot. If
// the deadline comes first, the request fails at once, so that the requester learns the reason.
//
// A vote has one deadline for all electors. The time of a conflict begins when it gets a slot.
//
// Invariants:
//   I1  A request runs in one handler at a time, and a handler runs at most `slots` requests.
//   I2  The first answer is the only one.
//
// Nothing is stored. Not thread safe.
#pragma once

#include "features/consults/calls.hpp"
#include "features/consults/service/consult_frames.hpp"
#include "node/kit/position.hpp"
#include "node/kit/service.hpp"

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

namespace starling::node {

class HandlerService final : public Service {
public:
    using Asks = std::tuple<ConsultServeAsk, ConsultAnswerAsk, ConsultDrainAsk>;
    using Frames = std::tuple<HandlerSought, ConsultOpened, ConsultPolled, ConsultClosed>;

    explicit HandlerService(const Cores& cores)
        : self_(cores.gossip.id()),
          rules_(cores.rules),
          calls_(cores.calls),
          causes_(cores.causes),
          position_(cores.store) {}

    void on(CallId call, const ConsultServeAsk& ask, const Turn& turn);
    void on(CallId call, const ConsultAnswerAsk& ask, const Turn& turn);
    void on(CallId call, const ConsultDrainAsk& ask, const Turn& turn);

    void on(const NodeId& from, const HandlerSought& sought, const Turn& turn);
    void on(const NodeId& from, const ConsultOpened& opened, const Turn& turn);
    void on(const NodeId& from, const ConsultPolled& polled, const Turn& turn);
    void on(const NodeId& from, const ConsultClosed& closed, const Turn& turn);

    // The agent that is consulted; null if there is no such request here.
    [[nodiscard]] const std::string* agent_of(const std::string& consultation) const {
        const auto found = requests_.find(consultation);
        return found == requests_.end() ? nullptr : &found->second.frame.handler.agent;
    }

    void on_member(const gossip::MemberChange& change, const Turn& turn) override;
    void on_call_ended(CallId call) override;
    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::any_input_before_deadline; }

private:
    struct Handler {
        ConsultOptions options;
        CallId attachment;  // lists the agent
        std::uint32_t running = 0;
        bool is_draining = false;
    };

    struct Request {
        NodeId from;
        ConsultOpened frame;
        BootTime since{};
        BootTime until{};
        BootTime polled{};
        std::optional<BootTime> look_at{};  // while it is early
        std::optional<CallId> handler{};
        std::optional<ConsultReplied> reply{};
        bool is_queued = false;  // its time has not begun
        bool has_started = false;
        Duration backoff{};                  // the latest; zero before the first retry
        std::optional<BootTime> retry_at{};  // while it backs off
    };

    using Handlers = std::map<CallId, Handler>;
    using Requests = std::map<std::string, Request>;  // by the id that handlers see

    // The one with the most free slots.
    [[nodiscard]] Handlers::iterator best_handler(const HandlerName& name);
    // Returns false if the request cannot be served here.
    [[nodiscard]] bool dispatch(const std::string& id, Request& request, const Turn& turn);
    // Returns false if the request's time ends first.
    [[nodiscard]] static bool back_off(Request& request, Duration least, BootTime now);
    static void pause_clock(Request& request, const Turn& turn);
    static void start_clock(Request& request, const Turn& turn);
    void free_slot(Request& request);
    Requests::iterator drop(Requests::iterator request, const Turn& turn);

    NodeId self_;
    const StandingRules& rules_;
    ServiceCalls& calls_;
    CauseLog& causes_;
    Position position_;
    Handlers handlers_;
    Requests requests_;
    std::deque<std::string> answered_;                            // the latest ids
    std::map<std::pair<HandlerName, NodeId>, BootTime> seekers_;  // until when they are notified
};

}  // namespace starling::node
