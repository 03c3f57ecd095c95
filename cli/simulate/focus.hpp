// The flags --durable and --walls, which give a swarm's scenarios one kind of load.
//
// Error: invalid, if both are given. Thread safe.
#pragma once

#include "cli/command.hpp"
#include "sim/plan/swarm.hpp"
#include <starling/error.hpp>

namespace starling::cli {

[[nodiscard]] inline Result<sim::Focus> sim_focus_of(const Invocation& call) {
    if (!call.has("durable")) return call.has("walls") ? sim::Focus::walls : sim::Focus::none;
    if (!call.has("walls")) return sim::Focus::steps;
    return failure(ErrorCode::invalid, "invalid", "--durable and --walls choose different loads",
                   "leave one of them out");
}

}  // namespace starling::cli
