// Finds the shares of limits that no node will report again, for `starling doctor`.
//
// Such a share belongs to a removed node, or to a disk that its node has lost. The mesh never frees
// it, not even the rest of a reservation that a task has settled: the node may have received that
// settlement, and granted the rest again.
//
// Not thread safe.
#pragma once

#include "node/kit/service.hpp"
#include <starling/diagnosis.hpp>

#include <functional>
#include <vector>

namespace starling::node {

using FindingsThen = std::function<void(std::vector<Finding> found, const Turn& turn)>;

// Asks the holders that have restarted since their last statement, and needs no quorum. The
// references outlive those calls.
void find_stranded_shares(crdt::Store& store, const gossip::Gossip& gossip, ServiceCalls& calls,
                          FindingsThen then, const Turn& turn);

}  // namespace starling::node
