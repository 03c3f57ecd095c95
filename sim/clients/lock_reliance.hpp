// When a simulated client can be certain that it holds an act or a claim.
//
// The clock of a frozen machine overstates the remaining time. So a client is certain only during
// the first lease term, counted in the time of the simulation from the moment of its request.
//
// Values, not thread safe.
#pragma once

#include "sim/clients/workload.hpp"
#include <starling/lock.hpp>

#include <cstdint>

namespace starling::sim {

struct LockReliance {
    std::uint32_t host = 0;
    Duration asked{};
    Duration until{};  // by the host's clock; zero unless the client holds the lock

    [[nodiscard]] bool is_certain(Duration now, const Clients& clients) const {
        constexpr Duration despite_clock_errors = Duration(lock_term) * 3 / 4;
        return until != Duration{} && now < asked + despite_clock_errors &&
               clients.clock_of(host).time_since_epoch() < until;
    }
};

}  // namespace starling::sim
