// The state that all consumer groups on a node share.
//
// Not thread safe.
#pragma once

#include "base/protocol.hpp"
#include "crdt/store.hpp"
#include "node/kit/cause_log.hpp"
#include "node/kit/decision_metrics.hpp"
#include "node/kit/inputs.hpp"
#include "node/kit/service_calls.hpp"
#include "node/kit/write_hook.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/groups/delivery/group_logs.hpp"
#include "node/services/groups/delivery/subject_hashes.hpp"
#include "node/services/groups/records/departed_floors.hpp"
#include "node/services/groups/retention/event_losses.hpp"
#include "quorum/quorum.hpp"

#include <algorithm>
#include <cstdint>
#include <string>

namespace starling::node {

class Blobs;

struct GroupContext {
    crdt::Store& store;
    const gossip::Gossip& gossip;
    const quorum::Quorum& quorum;
    const StandingRules& rules;
    ServiceCalls& calls;
    DecisionMetrics& decisions;
    CauseLog& causes;
    Blobs& blobs;
    WriteHooks& hooks;
    const DriverHealth& health;
    const EventLosses& losses;
    const LossInheritance& inheritance;
    DepartedFloors& departed;
    NodeId self;
    Boot boot;
    std::uint64_t last_work = 0;
    std::uint64_t last_question = 0;  // to a peer, about its log
    std::size_t kept_bytes = 0;       // of KeptEvent
    bool is_draining = false;
    SubjectHashes subjects{};

    // Two nodes can have the same boot, and a remote client may report to either. The id has no
    // hyphen, because the mail service appends its key after one.
    std::string id_prefix = self.brief() + "." + std::to_string(boot.value) + ".";

    // The id of a delivery or a consumer, which no other node or boot uses.
    [[nodiscard]] std::string id_of(std::uint64_t number) const {
        return id_prefix + std::to_string(number);
    }
};

}  // namespace starling::node
