// The values with which a node starts and observes its auctions.
//
// Values: thread safe to read.
#pragma once

#include "auction/task/members.hpp"
#include "auction/task/seats.hpp"
#include "auction/task/timing.hpp"
#include "base/ids.hpp"

#include <cstddef>
#include <cstdint>
#include <memory>

namespace starling::auction {

struct Setup {
    NodeId self;
    Boot boot;
    std::uint64_t random_seed = 0;
    Timing timing;
    std::shared_ptr<NodeInterner> numbers = {};  // see Members
    bool may_have_forgotten = false;             // see Custodian: its disk is another one
    Seats seats = {};
};

enum class Leaving : std::uint8_t {
    dead,    // its address refuses connections, so its process has ended
    silent,  // it may still be running
    left,
};

[[nodiscard]] constexpr Leaving death_by(bool has_refused) {
    return has_refused ? Leaving::dead : Leaving::silent;
}

struct Gauges {
    std::size_t auctions_open = 0;    // tasks run by this node
    std::size_t tasks_waiting = 0;    // of these, without a worker
    std::size_t tasks_running = 0;    // by local workers
    std::size_t results_offered = 0;  // not settled yet
    std::size_t custody_unfinished = 0;
    std::size_t custody_finished = 0;
    std::size_t custody_dormant = 0;  // suspended, and only on the disk
};

}  // namespace starling::auction
