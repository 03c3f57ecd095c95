// The two frames of a round of quotes, which goes before the award of a task that needs bids.
//
//   runner ── quote_wanted ──> nodes with the skill ── quotes ──> runner
//   node ── quotes, unasked ──> runners that asked before: one of its workers has a free slot
//
// Neither frame promises anything: a quote holds no slot, and a node may refuse the award.
//
// Values: thread safe to read.
#pragma once

#include "auction/bidding/bids.hpp"
#include "auction/messages/messages.hpp"
#include "base/limits.hpp"

namespace starling::auction {

// How long a bid function may take for this task.
[[nodiscard]] inline Duration bid_time(const TaskSpec& spec) {
    return spec.bid_within > Duration{0} ? spec.bid_within : limits::bid_within_default;
}

struct QuoteWanted {
    static constexpr Kind kind = Kind::quote_wanted;

    std::uint64_t request = 0;  // never zero
    TaskId task;                // zero: a program asks for bids without a task
    Epoch epoch;
    TaskSpec spec;        // without the payload if the runner knows of no bids
    Duration within{};    // for bid functions; zero: none is asked
    Builds stopped_by{};  // workers of these builds do not match
    Ownership ownership{};
    std::uint64_t offered_ms = 0;  // only of a task that has an acceptance of its own

    void encode(Writer& out) const;
    static bool decode(Reader& in, QuoteWanted& message);
};

struct Quotes {
    static constexpr Kind kind = Kind::quotes;

    std::uint64_t request = 0;  // zero: unasked, and only the ids and free slots count
    std::string skill;
    Boot boot;
    // If the node runs the task or has its result, the only quote is that of its worker.
    Standing standing{};
    std::vector<Quote> quotes;
    std::uint32_t omitted = 0;

    void encode(Writer& out) const;
    static bool decode(Reader& in, Quotes& message);
};

}  // namespace starling::auction
