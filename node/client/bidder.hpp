// The program's side of a bid function, shared by Node::serve and Ctx::serve.
//
// Thread safe if the worker's function is.
#pragma once

#include "node/calls/work.hpp"

#include <optional>

namespace starling::detail {

// Runs the worker's bid function. Returns the answer to send, unless the worker sends it later.
[[nodiscard]] std::optional<node::BidAnswerAsk> run_bidder(const ServeOptions& options,
                                                           const BidRequest& request);

}  // namespace starling::detail
