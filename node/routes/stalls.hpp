// How much longer than usual the router waits for a peer whose direct link loses packets.
//
// After a loss, TCP holds up all frames for 200 ms, and twice as long after each further one. A
// link that has just recovered from such a stall will soon have longer ones. A detour is no cure:
// it crosses two links that are likely as bad, and each change loses the frames under way.
//
// A stall is a time in which nothing arrived, although the peer had sent a frame. The times in the
// headers show it, so it costs no frame, and a peer that was idle or paused has none.
//
// Not thread safe.
#pragma once

#include "base/ids.hpp"
#include "base/moment.hpp"
#include "node/links/envelope.hpp"

#include <algorithm>
#include <cstdint>
#include <map>

namespace starling::node::routes {

class Stalls {
public:
    // Any frame of the peer's direct link.
    void on_heard(const NodeId& from, const FrameHeader& header, BootTime now) {
        const auto [entry, is_new] = peers_.try_emplace(from);
        Last& last = entry->second;
        if (is_new || header.kind == Kind::hello) last = {header.sent_ms, now, last.allowance};
        // The count wraps around, and a frame of another lane may have overtaken this one.
        const auto later_ms = std::max(static_cast<std::int32_t>(header.sent_ms - last.sent_ms), 0);
        const Duration gap = now - last.at;
        const Duration stall = std::min(gap - std::chrono::milliseconds{later_ms}, allowance_max);
        const Duration earned = std::min(growth * (stall - jitter), allowance_max);
        last.allowance = std::max({last.allowance - gap / fading, earned, Duration{}});
        last.sent_ms += static_cast<std::uint32_t>(later_ms);
        last.at = now;
    }

    void forget(const NodeId& peer) { peers_.erase(peer); }

    // It adds to the wait for a response or a beat, and stays the same while the peer is silent.
    [[nodiscard]] Duration allowance(const NodeId& peer) const {
        const auto found = peers_.find(peer);
        return found == peers_.end() ? Duration{} : found->second.allowance;
    }

    // For a wait that began at `since`. Silence before that has used up some of the allowance.
    [[nodiscard]] BootTime allowed_until(const NodeId& peer, BootTime since) const {
        const auto found = peers_.find(peer);
        if (found == peers_.end()) return since;
        return std::min(since, found->second.at) + found->second.allowance;
    }

private:
    static constexpr Duration jitter = std::chrono::milliseconds{100};   // of a busy machine
    static constexpr Duration allowance_max = std::chrono::seconds{10};  // then TCP gives up
    static constexpr int growth = 16;                                    // four more losses
    static constexpr int fading = 6;  // so the longest allowance is gone after a minute

    struct Last {
        std::uint32_t sent_ms = 0;
        BootTime at{};
        Duration allowance{};
    };

    std::map<NodeId, Last> peers_;
};

}  // namespace starling::node::routes
