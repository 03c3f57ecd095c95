// Answers a runner's request for quotes on behalf of the workers of this node.
//
//   quote_wanted ─> labels, slots, fixed bids ─> bid functions ─> quotes
//   a slot becomes free ─> the runners that asked about its worker are notified, once
//
// Invariants:
//   I1  A request is answered once: when the bid functions have answered, or after its `within`.
//   I2  A bid function is called only if its worker has a free slot and matching labels.
//   I3  After three late bids in a row, a worker is not waited for until it bids in time again.
//   I4  A quote reserves nothing.
//
// Not thread safe.
#pragma once

#include "auction/messages/quote_messages.hpp"
#include "auction/participant/roster.hpp"
#include "auction/task/members.hpp"
#include "base/effects.hpp"
#include "base/timers.hpp"

#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::auction {

// Names one call of one bid function.
struct BidTicket {
    std::uint64_t number = 0;
    AgentId worker;
};

// A local program has to run its bid function.
struct BidWanted {
    BidTicket ticket;
    std::shared_ptr<const QuoteWanted> request;
};

// Which of the free slots a request may get.
struct QuoteRoom {
    bool takes_tasks = true;                      // otherwise all workers of the node are busy
    std::map<AgentId, std::uint32_t> withheld{};  // for more urgent tasks

    [[nodiscard]] std::uint32_t of(AgentId id, std::uint32_t free) const;
};

class Quoter {
public:
    Quoter(const Members& members, Roster& roster, std::uint64_t seed);

    void on_wanted(const NodeId& from, const QuoteWanted& message, const QuoteRoom& room,
                   BootTime now, Effects& out);

    // `outcome` is lost for a valid bid, else declined or failed. Returns false if it is late.
    bool on_bid(const BidTicket& ticket, BidOutcome outcome, const Price& price, Effects& out);

    // Calls one bid function outside a round, and returns the number of its ticket. on_bid() does
    // not know that ticket.
    [[nodiscard]] std::uint64_t call_again(AgentId worker, QuoteWanted request);

    // Fails the open bids of a worker that disconnected.
    void on_worker_gone(const std::string& skill, AgentId id, Effects& out);
    void on_slot_freed(const std::string& skill, AgentId id, BootTime now);

    void on_tick(BootTime now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    [[nodiscard]] std::vector<BidWanted> take_bids_wanted() { return std::exchange(wanted_, {}); }

    // Skills whose version this class changed.
    [[nodiscard]] std::set<std::string> take_changed() { return std::exchange(changed_, {}); }

private:
    struct Request {
        NodeId runner;
        Quotes answer;
        Requirement requirement;
        Preference preference;
        std::map<AgentId, std::size_t> asked{};  // bid functions, with the index of their quote
        std::set<AgentId> awaited{};             // of these; empty once the answer is sent
    };

    using LocalWorker = std::pair<std::string, AgentId>;

    [[nodiscard]] static Quote quote_of(AgentId id, const RosterEntry& worker,
                                        const Requirement& requirement, const QuoteRoom& room,
                                        BootTime now);
    void send(const Request& request, Effects& out) const;
    void expire(std::uint64_t number, Effects& out);
    void tell_askers(const LocalWorker& freed, bool all, BootTime now, Effects& out);

    const Members& members_;
    Roster& roster_;
    std::uint64_t last_number_;
    std::map<std::uint64_t, Request> requests_;  // those with an open bid function
    Timers<std::uint64_t> deadlines_;
    Timers<LocalWorker> freed_;      // when to notify the first askers
    Timers<LocalWorker> left_over_;  // when to notify the others
    std::vector<BidWanted> wanted_;
    std::set<std::string> changed_;
};

}  // namespace starling::auction
