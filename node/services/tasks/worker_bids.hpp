// Translates between a worker's calls and the bids of the auctions: what the worker declares about
// itself, the requests to its bid function, and that function's responses.
//
// These functions keep no state.
#pragma once

#include "auction/interfaces/workers.hpp"
#include "node/calls/work.hpp"
#include "node/kit/turn.hpp"
#include "node/services/tasks/worker_slots.hpp"

#include <string>

namespace starling::node {

// Errors: worker_refused, for invalid labels, an invalid fixed bid or a long description.
[[nodiscard]] Result<auction::Profile> worker_profile(const WorkerOptions& options,
                                                      const std::string& node_name,
                                                      const std::string& stream);

// Streams each new bid request to its serve call, unless that call has ended.
void send_bid_requests(auction::Workers& workers, const WorkerSlots& slots, const Turn& turn);

// Returns whether the answer was in time. Errors: bid_malformed.
[[nodiscard]] Result<TaskReport> submit_worker_bid(auction::Workers& workers,
                                                   const BidAnswer& answer, const Turn& turn);

// The serve call that the bid request with this id was sent to; nothing if the id is malformed.
[[nodiscard]] std::optional<CallId> bidder_of(const std::string& request);

}  // namespace starling::node
