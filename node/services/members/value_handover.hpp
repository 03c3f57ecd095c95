// Makes sure that a member that stays has each blob of a node that leaves for ever. Replication of
// the records does not: a peer that has a reference may not have fetched its value yet.
//
// Invariants:
//   I1  A blob counts once a peer has it on its disk, whoever wrote it. That peer is neither
//       ephemeral nor known to leave, and keeps the blob until the record reaches it.
//   I2  During its last pass a node confirms no blob to others. So of two nodes that leave
//       together, the one that has confirmed a blob hands it on.
//
// Not thread safe.
#pragma once

#include "node/blobs/blob_walk.hpp"
#include "node/kit/service.hpp"

#include <cstddef>
#include <set>

namespace starling::node {

class ValueHandover {
public:
    explicit ValueHandover(const Cores& cores) : blobs_(cores.blobs) {}

    // The last pass adds the blobs that have come since the first one began.
    void begin_pass(bool is_last, BootTime now);

    // The node stays after all.
    void stop();

    // Returns whether the pass has ended.
    [[nodiscard]] bool advance();

    [[nodiscard]] std::size_t left() const { return walk_.left(); }

private:
    [[nodiscard]] bool is_handed_over(const BlobRef& blob);

    Blobs& blobs_;
    BlobWalk walk_;
    std::set<BlobRef> offered_;  // BlobWrites is copying them
    std::set<BlobRef> confirmed_;
};

}  // namespace starling::node
