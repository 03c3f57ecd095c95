// The flags such as --durable, which give a swarm one kind of load.
//
// Error: invalid, if two are given. Thread safe.
#pragma once

#include "cli/command.hpp"
#include "sim/plan/swarm.hpp"
#include <starling/error.hpp>

#include <fmt/format.h>

namespace starling::cli {

[[nodiscard]] inline Result<sim::Focus> sim_focus_of(const Invocation& call) {
    std::size_t chosen = 0;
    for (std::size_t each = 1; each < sim::focus_flags.size(); ++each) {
        if (!call.has(sim::focus_flags[each])) continue;
        if (chosen != 0) {
            return failure(ErrorCode::invalid, "invalid",
                           fmt::format("--{} and --{} choose different loads",
                                       sim::focus_flags[chosen], sim::focus_flags[each]),
                           "leave one of them out");
        }
        chosen = each;
    }
    return static_cast<sim::Focus>(chosen);
}

}  // namespace starling::cli
