// Gives the cores the sizes in the `storage` section of the policy, and reports how full their
// pools are. The event log's keeper does the same for its own pool.
//
// Invariants:
//   I1  No ended task is deleted before the node has caught up, and so knows the policy.
//
// Not thread safe.
#pragma once

#include "node/kit/pools.hpp"
#include "node/kit/service.hpp"
#include "node/services/members/value_audit.hpp"

#include <utility>

namespace starling::node {

class StorageService final : public Service {
public:
    explicit StorageService(const Cores& cores);

    void audit(CallId call, ValueAudit::Then then, const Turn& turn) {
        audit_.begin(call, std::move(then), turn);
    }

    void on_call_ended(CallId call) override { audit_.on_call_ended(call); }

    void on_tick(const Turn& turn) override;

    [[nodiscard]] std::optional<BootTime> next_deadline() const override {
        return audit_.next_deadline();
    }

    void measure(Metrics& metrics) const override;

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::any_input; }

private:
    [[nodiscard]] PoolUse registers() const;
    [[nodiscard]] PoolUse coordination() const;
    [[nodiscard]] PoolUse open_tasks() const;
    [[nodiscard]] PoolUse dead_letters() const;
    [[nodiscard]] PoolUse finished_tasks() const;
    [[nodiscard]] PoolUse results() const;
    [[nodiscard]] PoolUse steps() const;
    [[nodiscard]] PoolUse values() const;
    [[nodiscard]] PoolUse memory() const;

    const crdt::Store& store_;
    quorum::Quorum& quorum_;
    auction::Auctions& auctions_;
    const StandingRules& rules_;
    const WriteHooks& hooks_;
    Blobs& blobs_;
    const DriverHealth& health_;
    ValueAudit audit_;
    std::optional<std::uint64_t> applied_;  // the version of the policy that set the retention
};

}  // namespace starling::node
