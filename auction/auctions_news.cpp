// Auctions: the news for the node, and the gauges.
#include "auction/auctions.hpp"

namespace starling::auction {

std::vector<Acknowledged> Auctions::take_acknowledged() {
    return announcer_.take_acknowledged();
}

std::vector<Finished> Auctions::take_finished() {
    return pickups_.take<Finished>();
}

std::vector<CancelAnswer> Auctions::take_cancelled() {
    return pickups_.take<CancelAnswer>();
}

std::vector<Awarded> Auctions::take_awarded() {
    return announcer_.take_awarded();
}

std::vector<Shown> Auctions::take_shown() {
    return pickups_.take<Shown>();
}

std::vector<Listed> Auctions::take_listed() {
    return ledger_.take_listed();
}

std::vector<Assignment> Auctions::take_assignments() {
    return participant_.take_assignments();
}

std::vector<Stopped> Auctions::take_stopped() {
    return participant_.take_stopped();
}

std::vector<Settled> Auctions::take_settled() {
    return participant_.take_settled();
}

Gauges Auctions::gauges() const {
    return {announcer_.open_count(),           announcer_.waiting_count(),
            participant_.running_count(),      participant_.reporting_count(),
            custodian_.unfinished_count(),     custodian_.finished_count(),
            custodian_.dormant().rows().size()};
}

}  // namespace starling::auction
