// Ends the membership of ephemeral nodes. One that stops leaves for ever by itself. For one that
// crashed, a voter publishes the removal that the node's claim carries.
//
// Invariants:
//   I1  The voter has seen the node gone for the node's whole time, while it ran and reached a
//       quorum without a break. A minority therefore never removes the other side of a partition.
//   I2  The voter's own disk has worked in that time. So a stall of all disks removes nobody.
//
// Not thread safe.
#pragma once

#include "node/calls/members.hpp"
#include "node/kit/service.hpp"

#include <map>
#include <optional>

namespace starling::node {

class EphemeralService final : public Service {
public:
    explicit EphemeralService(const Cores& cores);

    // REQUIRES: this node is ephemeral.
    void stop(CallId call, const StopAsk& ask);

    void on_member(const gossip::MemberChange& change, const Turn& turn) override;
    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;

    [[nodiscard]] WakeOn wakes_on() const override { return any_input_if(!gone_.empty()); }

private:
    struct Absence {
        BootTime since{};
        bool has_disk_worked = false;
    };

    void note_gone(const NodeId& node, BootTime now);
    void test_disk(const Turn& turn);
    [[nodiscard]] bool remove_if_due(const NodeId& node, const Absence& absence, const Turn& turn);

    gossip::Gossip& gossip_;
    const quorum::Quorum& quorum_;
    const Verifier& verifier_;
    ServiceCalls& calls_;
    const DriverHealth& health_;
    std::map<NodeId, Absence> gone_;        // ephemeral members
    std::optional<BootTime> quorum_since_;  // while some are gone
    BootTime looked_{};
    BootTime tested_{};                        // when test_disk() last wrote
    std::optional<std::uint64_t> test_batch_;  // of that write, until it is durable
};

}  // namespace starling::node
