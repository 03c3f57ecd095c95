// Moves the deadlines of tasks and proposed decisions when the voters' wall clocks step forward, as
// after the pause of a virtual machine (base/time_jump.hpp).
//
// Invariants:
//   I1  A step is the difference of two readings of the VoterClock, so a minority cannot cause one.
//   I2  The service reads that clock only while a deadline that this node has seen is far away.
//
// Not thread safe.
#pragma once

#include "node/kit/clock_steps.hpp"
#include "node/kit/service.hpp"

#include <cstdint>
#include <optional>

namespace starling::node {

class DeadlineService final : public Service {
public:
    explicit DeadlineService(const Cores& cores)
        : auctions_(cores.auctions),
          quorum_(cores.quorum),
          clock_(cores.clock),
          read_at_(cores.now.boot_time) {}

    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::any_input; }

private:
    void on_reading(std::uint64_t now_ms, BootTime now);

    auction::Auctions& auctions_;
    quorum::Quorum& quorum_;
    VoterClock& clock_;
    ClockSteps own_steps_;
    BootTime read_at_;
    std::optional<std::int64_t> lead_ms_;  // of the voters' clocks over the boot-time clock
};

}  // namespace starling::node
