// Awards whose worker has won another task since it bid. They wait here for a new bid.
//
//   stale award ─> its worker's queue ─> first: the bid function is called ─> started or refused
//
// Invariants:
//   I1  An award starts only on a bid that the worker made after it got all of its earlier tasks.
//   I2  A worker's awards are decided one at a time in the order of their arrival, so that a near
//       coordinator cannot keep the bids of a distant one stale for ever.
//   I3  An award waits at most as long as a bid may take.
//
// Not thread safe.
#pragma once

#include "auction/messages/messages.hpp"
#include "auction/participant/quoter.hpp"
#include "auction/participant/roster.hpp"
#include "base/invariants.hpp"
#include "base/timers.hpp"

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>

namespace starling::auction {

class StaleAwards {
public:
    struct Decided {
        AcceptProposal award;   // with the new bid
        std::string refusal{};  // empty: it may start
    };

    // Whether the worker has won a task that has not reached it yet.
    using AwaitsTask = std::function<bool(AgentId worker)>;

    // `roster` and `quoter` outlive it.
    StaleAwards(const Roster& roster, Quoter& quoter, AwaitsTask awaits_task);

    [[nodiscard]] bool is_stale(const AcceptProposal& award) const;
    // REQUIRES: is_stale(award), and no award of its task waits here.
    void add(const AcceptProposal& award, BootTime now);
    [[nodiscard]] std::optional<Epoch> epoch_of(const TaskId& task) const;
    void remove(const TaskId& task);

    // Returns false if no award waits for this bid.
    bool on_bid(const BidTicket& ticket, BidOutcome outcome, const Price& price);

    // A worker has got a task.
    void on_delivered() { has_news_ = !awards_.empty(); }

    // Also calls the bid functions that are next. Start the award before the next call.
    [[nodiscard]] std::optional<Decided> take_decided(BootTime now);

    [[nodiscard]] std::optional<BootTime> next_deadline() const {
        return has_news_ ? BootTime{} : deadlines_.next();
    }

    void check(Invariants& invariants) const;

private:
    struct Waiting : Decided {
        BootTime since{};
        std::uint64_t ticket = 0;  // of the open call of the bid function
    };

    [[nodiscard]] bool advance(Waiting& first);
    [[nodiscard]] Decided take_out(TaskId task, BootTime now);

    const Roster& roster_;
    Quoter& quoter_;
    AwaitsTask awaits_task_;
    std::map<TaskId, Waiting> awards_;
    std::map<AgentId, std::deque<TaskId>> queues_;
    Timers<TaskId> deadlines_;
    bool has_news_ = false;
};

}  // namespace starling::auction
