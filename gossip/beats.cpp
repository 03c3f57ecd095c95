#include "gossip/beats.hpp"

#include <algorithm>

namespace starling::gossip {
namespace {

// By so much a beat may be early.  The earlier, the longer nobody misses the next one.
constexpr Duration head_start = limits::heartbeat_period * 2 / 5;

}  // namespace

void Beats::tell(std::span<const NodeId> observers) {
    std::erase_if(turns_, [&](const Turn& turn) {
        return std::ranges::find(observers, turn.observer) == observers.end();
    });
    for (const NodeId& id : observers) {
        if (std::ranges::find(turns_, id, &Turn::observer) == turns_.end()) turns_.push_back({id});
    }
}

void Beats::set_hops(const NodeId& observer, std::uint32_t hops) {
    const auto turn = std::ranges::find(turns_, observer, &Turn::observer);
    if (turn != turns_.end()) turn->hops = hops;
}

Duration Beats::length_of(const Turn& turn) const {
    if (turn.hops <= 1) return limits::heartbeat_period;
    const Duration most = std::max(round_max / std::ssize(turns_), limits::heartbeat_period);
    return std::min<Duration>(turn.hops * limits::heartbeat_period, most);
}

std::optional<NodeId> Beats::tick(BootTime now) {
    if (turns_.empty() || now < next_ - head_start) return std::nullopt;
    next_ = std::max(next_, now) + length_of(turns_.front());
    std::rotate(turns_.begin(), turns_.begin() + 1, turns_.end());
    return turns_.back().observer;
}

Duration Beats::next_to(const NodeId& observer, BootTime now) const {
    BootTime at = next_;
    for (const Turn& turn : turns_) {
        if (turn.observer == observer) return at - now;
        at += length_of(turn);
    }
    return {};
}

}  // namespace starling::gossip
