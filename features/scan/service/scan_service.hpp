// Serves the bulk read of keys (features/scan/calls.hpp).
//
// Invariants:
//   I1  A scan shows what a listing shows: conflicts are resolved, and expired values are hidden.
//   I2  A call does bounded work, whether or not the keys that it looks at match.
//   I3  All types of a key are in one page.
//   I4  Pages with one moment show the strict keys as they were at that moment.
//
// Not thread safe.
#pragma once

#include "features/scan/calls.hpp"
#include "features/scan/service/strict_past.hpp"
#include "node/kit/service.hpp"

namespace starling::node {

class ScanService final : public Service {
public:
    using Asks = std::tuple<ScanAsk>;

    explicit ScanService(const Cores& cores);

    void on(CallId call, const ScanAsk& ask, const Turn& turn);

    void on_tick(const Turn& turn) override { past_.on_tick(turn.now.boot_time); }

    [[nodiscard]] std::optional<BootTime> next_deadline() const override {
        return past_.next_deadline();
    }

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::own_input; }

private:
    crdt::Store& store_;
    const gossip::Gossip& gossip_;
    StandingRules& rules_;
    Blobs& blobs_;
    StrictPast past_;
};

}  // namespace starling::node
