#include "node/services/members/value_handover.hpp"

#include "node/blobs/blobs.hpp"

#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t blobs_offered_max = 512;

}  // namespace

void ValueHandover::begin_pass(bool is_last, BootTime now) {
    if (!is_last) confirmed_.clear();
    blobs_.writes.set_keeps_for_peers(!is_last);  // I2
    const BlobStore& store = blobs_.store;
    walk_.begin(store, now, [&](const BlobRef& blob) {
        return (store.has(blob) || store.is_writing(blob)) && !confirmed_.contains(blob);
    });
}

void ValueHandover::stop() {
    blobs_.writes.set_keeps_for_peers(true);
    walk_ = {};
    confirmed_.clear();
}

bool ValueHandover::advance() {
    return walk_.advance(blobs_offered_max,
                         [this](const BlobRef& blob) { return is_handed_over(blob); });
}

// A blob that no peer took is offered again.
bool ValueHandover::is_handed_over(const BlobRef& blob) {
    const bool is_here = blobs_.store.has(blob) || blobs_.store.is_writing(blob);
    if (!is_here || confirmed_.contains(blob)) return true;
    if (!offered_.insert(blob).second) return false;
    auto ended = [this, blob](std::size_t copies, const Turn& /*turn*/) {
        offered_.erase(blob);
        if (copies > 1) confirmed_.insert(blob);
    };
    blobs_.writes.add(
        {.keys = {}, .blobs = {blob}, .run = std::move(ended), .needs_lasting_peers = true});  // I1
    return false;
}

}  // namespace starling::node
