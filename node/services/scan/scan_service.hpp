// Serves the bulk read of keys (node/calls/scan.hpp).
//
// Invariants:
//   I1  A scan shows what a listing shows: conflicts are resolved, and expired values are hidden.
//   I2  A call does bounded work, whether or not the keys that it looks at match.
//   I3  All types of a key are in one page.
//
// Not thread safe.
#pragma once

#include "node/calls/scan.hpp"
#include "node/kit/service.hpp"

namespace starling::node {

class ScanService final : public Service {
public:
    using Asks = std::tuple<ScanAsk>;

    explicit ScanService(const Cores& cores)
        : store_(cores.store), gossip_(cores.gossip), rules_(cores.rules), blobs_(cores.blobs) {}

    void on(CallId call, const ScanAsk& ask, const Turn& turn);

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::own_input; }

private:
    crdt::Store& store_;
    const gossip::Gossip& gossip_;
    StandingRules& rules_;
    Blobs& blobs_;
};

}  // namespace starling::node
