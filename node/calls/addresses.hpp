// The calls with which the runtime tells its node what it has found out about the network.
//
// Values, thread safe.
#pragma once

#include "node/calls/call.hpp"

#include <string>
#include <tuple>
#include <vector>

namespace starling::node {

// This node has moved, so its connections are void. Others reach it at these addresses from now on.
struct OwnAddressesAsk {
    static constexpr Call call{491, Effect::some, Repeat::admin, Values::small, Causes::none};
    using Answer = Done;

    std::vector<std::string> addresses;

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(addresses)
};

// A member may listen at this address. The handshake proves whether it does.
struct PeerHintAsk {
    static constexpr Call call{492, Effect::none};
    using Answer = Done;

    NodeId node;
    std::string address;

    STARLING_FIELDS(node, address)
};

using AddressAsks = std::tuple<OwnAddressesAsk, PeerHintAsk>;

}  // namespace starling::node
