#include "gossip/distances.hpp"

#include <algorithm>

namespace starling::gossip {
namespace {

constexpr Duration distance_renewed = std::chrono::seconds{30};
constexpr Duration distance_kept = std::chrono::minutes{10};  // it outlasts an idle connection
constexpr Duration distance_max = std::chrono::seconds{3};    // more is congestion

}  // namespace

bool Distances::on_exchange(Peer& peer, BootTime now) {
    if (peer.measuring != 0 && now - peer.measured < distance_renewed) return false;
    peer.first_sample.reset();
    measure(peer, now);
    return true;
}

void Distances::measure(Peer& peer, BootTime now) {
    peer.measuring = ++measurements_ | measuring_ping;
    peer.measured = now;
}

bool Distances::on_pong(const NodeId& id, Peer& peer, Duration known, BootTime now) {
    const Duration sample = std::min(now - peer.measured, peer.first_sample.value_or(distance_max));
    if (sample > known && !peer.first_sample) {  // I1
        peer.first_sample = sample;
        measure(peer, now);
        return true;
    }
    if (sample >= longest_ || id == farthest_) {
        farthest_ = id;
        longest_ = sample;
        expires_ = now + distance_kept;
    }
    return false;
}

}  // namespace starling::gossip
