// Enforces the limits of skills (node/policy/skill_limits.hpp) and their pauses across the mesh.
//
//   held_tasks     the coordinator reserves a permit before the auction
//   permits        the worker's node binds it before the handler starts, and renews it
//   gatekeeper     one node per limited skill, named in a strict record
//   skill_gate     its permits and queues                                       in memory
//   start_budget   the rate of one lane, also across a change of gatekeeper     pure
//   pauses         a strict record per paused skill
//
// Invariants:
//   I1  A skill without limits or a pause causes no frame, write or timer here.
//   I2  Requests go to the named gatekeeper while it is reachable, and else to the reachable voter
//       that the skill hashes to. If the gatekeeper is alive behind a broken link, they go to all
//       other reachable voters, of which one may reach both ends.
//
// It ticks after the services that use Cores::permits, to send their requests in the same turn.
// Not thread safe.
#pragma once

#include "node/services/gates/gatekeeper.hpp"
#include "node/services/gates/held_tasks.hpp"
#include "node/services/gates/pauses.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>

namespace starling::node {

class GateService final : public Service {
public:
    using Asks = std::tuple<SkillPauseAsk, SkillResumeAsk, SkillPausesAsk>;
    using Frames = std::tuple<PermitsWanted, PermitsGiven>;

    explicit GateService(const Cores& cores);

    void on(CallId call, const SkillPauseAsk& ask, const Turn& turn) {
        pauses_.pause(call, ask, turn);
    }

    void on(CallId call, const SkillResumeAsk& ask, const Turn& turn) {
        pauses_.resume(call, ask, turn);
    }

    void on(CallId call, const SkillPausesAsk& /*ask*/, const Turn& turn) {
        pauses_.list(call, turn);
    }

    void on(const NodeId& from, const PermitsWanted& wanted, const Turn& turn);
    void on(const NodeId& from, const PermitsGiven& given, const Turn& turn);

    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;

    [[nodiscard]] WakeOn wakes_on() const override {
        return WakeOn::auctions | WakeOn::any_input_before_deadline |
               any_input_if(!limited_.empty());
    }

private:
    void follow_policy(const Turn& turn);
    [[nodiscard]] NamedGatekeeper named_for(const std::string& skill) const;
    [[nodiscard]] std::vector<NodeId> gatekeepers_for(const std::string& skill) const;
    void send_requests(const Turn& turn);

    const gossip::Gossip& gossip_;
    const quorum::Quorum& quorum_;
    const StandingRules& rules_;
    Permits& permits_;
    Boot boot_;
    StrictRecords records_;
    Pauses pauses_;
    HeldTasks held_;
    std::uint64_t policy_version_ = 0;
    std::uint64_t sequence_ = 0;
    bool needs_tick_ = false;
    std::map<std::string, NodeId> limited_;  // each skill, and where its requests went last
    std::map<std::string, NamedGatekeeper> named_;
    std::map<std::string, Gatekeeper> keepers_;  // they stay, so that a term keeps its gate
};

}  // namespace starling::node
