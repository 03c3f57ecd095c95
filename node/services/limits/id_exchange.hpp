// Finds reservation ids that two nodes have granted, so that they count once.
//
// A node sends the ids that clients chose to the other holders of its limits, in acknowledged
// batches. The receiver compares them with its own, and stores none of them.
//
// Invariants:
//   I1  At most one batch per peer is in flight. Nothing is sent or timed for a peer that is up to
//       date or not alive.
//
// Not thread safe.
#pragma once

#include "node/kit/service.hpp"
#include "node/services/limits/ledger.hpp"
#include "node/services/limits/limit_frames.hpp"

#include <cstdint>
#include <map>
#include <optional>

namespace starling::node {

class IdExchange {
public:
    IdExchange(const gossip::Gossip& gossip, LimitLedger& ledger)
        : gossip_(gossip), ledger_(ledger), batches_(ledger.fresh_number() / 2) {}

    void add_peer(const NodeId& node);
    void on_ids(const NodeId& from, const LimitIds& ids, const Turn& turn);

    void on_tick(const Turn& turn);

    [[nodiscard]] std::optional<BootTime> next_deadline() const { return due_; }

private:
    struct Peer {
        std::uint64_t next = 0;  // the first booking that it has not acknowledged
        std::uint64_t batch = 0;
        std::uint64_t batch_end = 0;
        BootTime send_at{};
    };

    void send(const NodeId& node, Peer& peer, const Turn& turn);

    const gossip::Gossip& gossip_;
    LimitLedger& ledger_;
    std::uint64_t batches_;
    std::map<NodeId, Peer> peers_;
    std::optional<BootTime> due_;
};

}  // namespace starling::node
