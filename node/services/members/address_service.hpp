// Applies what the runtime has found out about the network: this node's own addresses, and hints
// at those of other members.
//
// A hint is not trusted. It leads to one dial, and it never replaces a working link.
//
// Errors: invalid. Not thread safe.
#pragma once

#include "node/calls/addresses.hpp"
#include "node/kit/service.hpp"

namespace starling::node {

class AddressService final : public Service {
public:
    using Asks = AddressAsks;

    explicit AddressService(const Cores& cores)
        : gossip_(cores.gossip), links_(cores.links), router_(cores.router) {}

    void on(CallId call, const OwnAddressesAsk& ask, const Turn& turn);
    void on(CallId call, const PeerHintAsk& ask, const Turn& turn);

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::own_input; }

private:
    gossip::Gossip& gossip_;
    Links& links_;
    Router& router_;
};

}  // namespace starling::node
