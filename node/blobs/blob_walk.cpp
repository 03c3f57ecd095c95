#include "node/blobs/blob_walk.hpp"

namespace starling::node {

void BlobWalk::begin(const BlobStore& store, BootTime now, const Test& is_wanted) {
    under_way_.clear();
    waiting_.clear();
    for (const BlobRef& blob : store.in_use(now)) {
        if (is_wanted(blob)) waiting_.push_back(blob);
    }
}

bool BlobWalk::advance(std::size_t window, const Test& is_done) {
    std::erase_if(under_way_, is_done);
    for (; under_way_.size() < window && !waiting_.empty(); waiting_.pop_front()) {  // I2
        if (!is_done(waiting_.front())) under_way_.push_back(waiting_.front());
    }
    return left() == 0;
}

}  // namespace starling::node
