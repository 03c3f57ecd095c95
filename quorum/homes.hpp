// Edits of records that several nodes change at once.  Such nodes outbid each other's ballots, so
// their edits meet at one voter, the home of the name, whose ballots carry them together.
//
//   edit ── this node lost a round of the name lately ──edit_asked──> home: proposes it as its own
//     │                                                                 │
//     ├── how it ended <───────────────────────edit_ended───────────────┘
//     └── the home is silent, gone or uncertain ──> this node proposes it, as a repetition
//
// Invariants:
//   I1  An edit has one operation id wherever it is proposed: it happens at most once.
//   I2  Which voter is the home of a name decides how soon an edit ends, never how.
//   I3  Whoever proposes an edit spreads what was agreed, for all that came together.
//   I4  Every edit ends, at the latest at its deadline: by the answer of the home, or by this
//       node's own proposer.
//   I5  A node that changes a name alone proposes by itself: that takes it fewer messages.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/moment.hpp"
#include "quorum/asked.hpp"
#include "quorum/registers.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::quorum {

// To the home of a name: propose this.
struct EditAsked {
    static constexpr Kind kind = Kind::edit_asked;
    std::string name;  // of the register
    Boot boot;
    Ticket ticket = 0;     // of the sender, in this boot
    Operation operation;   // an edit
    Duration remaining{};  // until its deadline

    void encode(Writer& out) const;
    static bool decode(Reader& in, EditAsked& message);
};

// Back from it.
struct EditEnded {
    static constexpr Kind kind = Kind::edit_ended;
    Boot boot;
    Ticket ticket = 0;
    Outcome outcome{};
    Reason reason{};
    std::uint64_t version = 0;
    Snapshot snapshot;
    std::uint64_t after = 0;  // of its receipt

    void encode(Writer& out) const;
    static bool decode(Reader& in, EditEnded& message);
};

class Homes {
public:
    // Both outlive it.
    Homes(Registers& registers, Tickets& tickets, const NodeId& self, Boot boot)
        : registers_(registers), tickets_(tickets), self_(self), boot_(boot) {}

    // What judges the edits of other nodes here.  Outlives this; none: nothing does.
    void judge_by(const Rules& rules) { rules_ = &rules; }

    // REQUIRES: the request's operation is an edit.
    void edit(Request request, Moment now, Effects& out);

    // Another node's, for which this one is the home.
    void on_edit_asked(const NodeId& from, const EditAsked& message, Moment now, Effects& out);
    // It ended here.
    void on_finished(const Finished& finished, Effects& out);

    // What was agreed on here for others, in this order.
    [[nodiscard]] std::vector<AgreedHere> take_agreed() { return std::exchange(agreed_, {}); }

    // Nothing: it is not this node's, or goes on here.
    [[nodiscard]] std::optional<Finished> on_edit_ended(const NodeId& from,
                                                        const EditEnded& message, Moment now,
                                                        Effects& out);

    void on_tick(Moment now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    struct Sent {
        NodeId home;
        Request request;
        BootTime until{};  // this node's patience with the home
    };

    struct Guest {
        NodeId from;
        Boot boot;
        Ticket ticket = 0;
        std::string name;
        bool reclaims = false;
        bool is_intent = false;  // its transaction replicates it
    };

    [[nodiscard]] std::optional<NodeId> home_of(const std::string& name, BootTime now);
    void take_back(Ticket ticket, Moment now, Effects& out);

    Registers& registers_;
    Tickets& tickets_;
    NodeId self_;
    Boot boot_;
    const Rules* rules_ = nullptr;
    std::map<Ticket, Sent> sent_;
    std::map<Ticket, Guest> guests_;
    std::vector<AgreedHere> agreed_;
    std::map<NodeId, BootTime> silent_;  // who did not answer, until when it is asked nothing
};

}  // namespace starling::quorum
