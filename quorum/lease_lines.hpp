// At any node: its acquires that wait, in the order of their arrival. The first of each line has
// the node's place in the voters' queues (lease_queues.hpp).
//
// Invariants:
//   I1  An acquire tries when a majority says that it is first and that the lease is free, or that
//       its own session holds the lease. No other waiter reads or proposes.
//   I2  A new place is behind all that this node has heard of, so a clock that is wrong reorders
//       only those that arrive at the same time.
//   I3  A line that no majority answers dissolves, so that it cannot block those that have one.
//
// Not thread safe.
#pragma once

#include "base/timers.hpp"
#include "quorum/lease_queues.hpp"

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace starling::quorum {

class LeaseLines {
public:
    struct Turns {
        std::vector<Ticket> tries;      // each stays in its line until it leaves or joins again
        std::vector<Ticket> dismissed;  // I3
    };

    // The registers outlive it.
    explicit LeaseLines(const Registers& registers) : registers_(registers) {}

    // Whether others wait, here or elsewhere, as far as this node has heard.
    [[nodiscard]] bool has_waiters(const std::string& name, BootTime now) const;
    [[nodiscard]] bool contains(const std::string& name, Ticket ticket) const;

    // An acquire that has tried in vain keeps its place.
    void join(const std::string& name, Ticket ticket, const SessionId& session, Moment now);
    void leave(const std::string& name, Ticket ticket);

    void on_queue(const NodeId& voter, const LeaseQueue& message, BootTime now);

    [[nodiscard]] Turns on_tick(BootTime now, Effects& out);

    [[nodiscard]] std::optional<BootTime> next_deadline() const { return timers_.next(); }

private:
    struct Waiter {
        Ticket ticket = 0;
        SessionId session{};
        std::uint64_t place = 0;
        bool is_trying = false;
    };

    struct Report {
        LeaseQueue queue;
        BootTime at{};
    };

    struct Line {
        std::deque<Waiter> waiters;
        std::map<NodeId, Report> reports;  // the latest of each voter
        std::uint64_t announced = 0;       // the place that the voters were told last
        BootTime repeat_at{};
        BootTime began{};
        BootTime rests_until{};  // after a try in vain
    };

    // Returns when to look at the line again; nothing if it is of no more use.
    [[nodiscard]] std::optional<BootTime> look_at(const std::string& name, Line& line, Turns& turns,
                                                  BootTime now, Effects& out);
    [[nodiscard]] std::optional<BootTime> turn_of_first(const Line& line) const;
    [[nodiscard]] Waiter* holder_in(Line& line) const;

    const Registers& registers_;
    std::map<std::string, Line> lines_;
    Timers<std::string> timers_;
};

}  // namespace starling::quorum
