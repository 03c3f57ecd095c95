// What the runner and the worker's side of a node share with the rest of the folder.
//
// References: as thread safe as what they refer to.
#pragma once

#include "auction/bidding/digests.hpp"
#include "auction/counters.hpp"
#include "auction/task/members.hpp"
#include "auction/task/timing.hpp"

namespace starling::auction {

struct Shared {
    const Members& members;
    const Timing& timing;
    Counters& counters;
    Digests& digests;
};

}  // namespace starling::auction
