// Makes conditional writes of shared keys atomic among the nodes that reach each other.
//
//   write ──> the line of its key ──turn_wanted──> the key's home (turn_home.hpp)
//                 │ <──given, with a position──────────┘
//                 └─ position reached ──> the write is tested and made here ──returned──> home
//
// The write never leaves its node. So its id, rights, large values and replicas work as for any
// other write, and a home that falls silent cannot have made it.
//
// Invariants:
//   I1  A write runs while this node has the turns of all keys that it tests, and has every write
//       of their earlier turns. It takes them in the order of the keys, so no two writes deadlock.
//   I2  No write fails for lack of a quorum. A silent home is passed over until it answers a
//       probe. A write that meets `silent_homes_max` of them is decided here alone.
//   I3  A turn serves the writes that waited when it came, and one retry of each refused update.
//   I4  Every write is answered once, at the latest at its deadline or when it has run.
//
// Not thread safe.
#pragma once

#include "node/calls/state.hpp"
#include "node/services/state/turn_home.hpp"
#include "quorum/registers.hpp"

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace starling::node {

class KeyTurns {
public:
    static constexpr unsigned silent_homes_max = 2;

    explicit KeyTurns(const Cores& cores);

    // True: the write has to wait, and comes again as the call of a service.
    [[nodiscard]] bool holds(CallId call, const WriteAsk& ask, const Turn& turn);
    // The next write need not wait for the replicas of this one.
    void on_written(CallId call);
    void on_call_ended(CallId call);

    void on(const NodeId& hop, const TurnWanted& frame, const Turn& turn);
    void on(const NodeId& hop, const TurnTold& frame, const Turn& turn);
    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    [[nodiscard]] bool is_busy() const { return !writes_.empty(); }

private:
    struct Write {
        WriteAsk ask;
        std::vector<std::string> keys;  // that it tests, ascending
        BootTime began{};
        std::size_t held = 0;  // it runs in the lines of this many keys, and waits in the next
        std::optional<CallId> inner{};
    };

    struct Retry {
        std::string agent;
        Duration waited{};  // the retry has waited longer
        BootTime until{};
    };

    struct Line {
        std::deque<CallId> waiting{};
        std::optional<CallId> running{};
        NodeId home{};
        TurnTicket ticket{};  // its number is 0 until the turn is requested
        BootTime asked_at{};
        BootTime heard{};
        unsigned silent_homes = 0;
        std::optional<TurnTold> given{};
        BootTime given_at{};
        std::optional<BootTime> ends{};  // set while this node has the turn
        std::size_t share = 0;           // the writes that this turn may still serve
        std::optional<Retry> retry{};
        bool has_retry = false;  // the first waiting write is the awaited one
    };

    [[nodiscard]] NodeId home_of(const std::string& key) const;
    void probe_silent(const Turn& turn);
    void join(CallId call, const Write& write);
    void leave(CallId call, Write& write);
    void advance(const std::string& key, Line& line, const Turn& turn);
    void await_turn(const std::string& key, Line& line, const Turn& turn);
    void ask_for_turn(const std::string& key, Line& line, const Turn& turn);
    void return_turn(const std::string& key, Line& line, const Turn& turn);
    void start_next(Line& line);
    void on_answer(CallId call, const Result<Written>& written, const Turn& turn);

    const gossip::Gossip& gossip_;
    const quorum::Registers& registers_;
    ServiceCalls& calls_;
    KeyPositions positions_;
    TurnRoutes routes_;
    TurnHome home_;
    TurnTicket last_ticket_;
    std::map<CallId, Write> writes_;
    std::map<CallId, CallId> callers_;  // by the inner call
    std::map<std::string, Line> lines_;
    std::map<NodeId, BootTime> silent_;  // homes that are passed over, and their next probe
    std::optional<BootTime> due_;
};

}  // namespace starling::node
