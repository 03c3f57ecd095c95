// Raises the level of the mesh in two phases, through the strict key starling/level/mesh.
//
//   finish ──set `next`──> each member stores that it needs `next`, and confirms ──> set `level`
//
// Invariants:
//   I1  The level is set only in the attempt that the members have confirmed. A cancellation ends
//       that attempt in the same key, so a member that is free to roll back blocks the change.
//   I2  A confirmation leaves its node only when it is durable. The node that runs the finish sends
//       one to itself for that reason.
//   I3  Only a member that the request names, and that is not a voter, need not confirm.
//
// Errors: see include/starling/upgrade.hpp. Not thread safe.
#pragma once

#include "node/calls/upgrade.hpp"
#include "node/kit/mesh_level.hpp"
#include "node/kit/service.hpp"
#include "node/kit/strict_records.hpp"
#include "node/services/members/upgrade_frames.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

namespace starling::node {

class UpgradeService final : public Service {
public:
    using Asks = std::tuple<UpgradeStatusAsk, UpgradeFinishAsk, UpgradeCancelAsk>;
    using Frames = std::tuple<LevelCheck>;

    explicit UpgradeService(const Cores& cores);

    void on(CallId call, const UpgradeStatusAsk& ask, const Turn& turn);
    void on(CallId call, const UpgradeFinishAsk& ask, const Turn& turn);
    void on(CallId call, const UpgradeCancelAsk& ask, const Turn& turn);
    void on(const NodeId& from, const LevelCheck& check, const Turn& turn);

    void on_call_ended(CallId call) override { finishes_.erase(call); }

    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;
    void measure(Metrics& metrics) const override;

    [[nodiscard]] WakeOn wakes_on() const override { return any_input_if(!finishes_.empty()); }

private:
    using MemberViews = std::vector<gossip::MemberView>;

    struct Finish {
        std::set<NodeId> without;
        std::uint8_t next = 0;
        BootTime until{};
        std::uint64_t attempt = 0;  // 0 while the first phase is being written
        BootTime ask_at{};
        std::set<NodeId> confirmed{};
    };

    [[nodiscard]] UpgradeStatus status() const;
    [[nodiscard]] bool is_voter(const NodeId& node) const;
    [[nodiscard]] Result<std::set<NodeId>> excluded(const std::vector<std::string>& words) const;
    [[nodiscard]] MemberViews participants(const std::set<NodeId>& without) const;
    // The level to raise the mesh to; the current one if no participant supports a higher one.
    [[nodiscard]] Result<std::uint8_t> target(const std::set<NodeId>& without) const;
    // The stored record merged with this node's, which is ahead after a forced recovery.
    [[nodiscard]] LevelRecord latest(const Value& stored) const;
    void learn(const Value& stored, const Turn& turn);
    void answer(CallId call, const Result<Value>& stored, const Turn& turn);
    void begin(CallId call, std::uint8_t next, Duration timeout, const Turn& turn);
    // Returns whether the finish needs no more confirmations.
    bool advance(CallId call, Finish& finish, const Turn& turn);
    void commit(CallId call, const Finish& finish, const Turn& turn);

    const gossip::Gossip& gossip_;
    const quorum::Quorum& quorum_;
    MeshLevel& level_;
    StrictRecords records_;
    std::map<CallId, Finish> finishes_;
};

}  // namespace starling::node
