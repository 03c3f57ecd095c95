// The entry points of Auctions that concern bids.
#include "auction/auctions.hpp"
#include "auction/auctions_step.hpp"

namespace starling::auction {

Verdict Auctions::on_quote_wanted(const NodeId& from, const QuoteWanted& message, Moment now,
                                  Effects& out) {
    return step(now, out, [&] { return participant_.on_quote_wanted(from, message, now, out); });
}

Verdict Auctions::on_quotes(const NodeId& from, const Quotes& message, Moment now, Effects& out) {
    return step(now, out, [&] { return announcer_.on_quotes(from, message, now, out); });
}

bool Auctions::collect_bids(CallId call, const TaskSpec& spec, Moment now, Effects& out) {
    return step(now, out, [&] { return announcer_.collect_bids(call, spec, now, out); });
}

bool Auctions::bid(const BidTicket& ticket, BidOutcome outcome, const Price& price, Moment now,
                   Effects& out) {
    return step(now, out,
                [&] { return participant_.on_bid(ticket, outcome, price, now.boot_time, out); });
}

}  // namespace starling::auction
