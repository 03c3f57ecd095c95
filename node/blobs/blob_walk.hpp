// A walk over the blobs that this node needs, for a duty that must see each of them done: a backup
// fetches those that are missing, and a departure hands over those that are here.
//
// Invariants:
//   I1  It ends under any load, because it visits only the blobs that there were at its start.
//   I2  Few blobs are under way at a time, so that it does not crowd out those of clients.
//
// Not thread safe.
#pragma once

#include "node/blobs/blob_store.hpp"

#include <cstddef>
#include <deque>
#include <functional>
#include <vector>

namespace starling::node {

class BlobWalk {
public:
    using Test = std::function<bool(const BlobRef& blob)>;

    // Replaces what is left of an earlier walk.
    void begin(const BlobStore& store, BootTime now, const Test& is_wanted);

    // Visits blobs until `window` of them are not done. Returns whether all are done.
    bool advance(std::size_t window, const Test& is_done);

    [[nodiscard]] std::size_t left() const { return under_way_.size() + waiting_.size(); }

private:
    std::vector<BlobRef> under_way_;
    std::deque<BlobRef> waiting_;
};

}  // namespace starling::node
