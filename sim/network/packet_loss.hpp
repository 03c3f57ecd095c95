// The effect of packet loss on one TCP connection.
//
// A segment or its acknowledgement may be lost. The sender then repeats it after the round trip
// plus the base wait, which doubles each time. Later frames wait until it is acknowledged, and then
// leave together. Delaying each frame on its own would be far too kind.
//
// The model is pessimistic at 5 %, because it has no fast retransmit, and it says nothing about
// throughput. Not thread safe.
#pragma once

#include "base/moment.hpp"
#include "base/rng.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

namespace starling::sim {

struct LossyPath {
    std::uint32_t loss = 0;  // of a million packets
    Duration round_trip{};
    Duration retransmit_base{};
    Duration unacked_max{};
    Duration until = Duration::max();  // nothing that leaves later is lost
};

class LossySender {
public:
    static constexpr std::size_t segment_bytes = 1400;

    struct Passage {
        Duration leaves{};         // the copy that arrives
        bool is_given_up = false;  // the connection ends at that time instead
    };

    [[nodiscard]] Passage send(std::size_t bytes, Duration now, const LossyPath& path, Rng& rng) {
        if (now >= began_) {
            began_ = std::max(now, held_until_);
            room_ = 0;
            is_first_ = true;
        }
        Passage passage{began_};
        for (; bytes > room_; room_ += segment_bytes) send_segment(passage, path, rng);
        room_ -= bytes;
        return passage;
    }

private:
    void send_segment(Passage& passage, const LossyPath& path, Rng& rng) {
        const auto is_lost = [&](Duration sent) {
            return sent < path.until && rng.below(1'000'000) < path.loss;
        };
        Duration wait = path.round_trip + path.retransmit_base;
        bool has_arrived = false;
        // Acknowledgements are cumulative, so of those for one burst only one must not be lost.
        const bool needs_own_ack = std::exchange(is_first_, false);
        for (Duration sent = began_; sent - began_ < path.unacked_max; sent += wait, wait *= 2) {
            if (is_lost(sent)) continue;
            if (!has_arrived) passage.leaves = std::max(passage.leaves, sent);
            has_arrived = true;
            if (needs_own_ack && is_lost(sent)) continue;
            if (sent > began_) held_until_ = std::max(held_until_, sent + path.round_trip);
            return;
        }
        passage = {began_ + path.unacked_max, true};
        held_until_ = std::max(held_until_, passage.leaves);
    }

    Duration began_{};       // when the latest frames leave for the first time
    Duration held_until_{};  // when all that was lost has been acknowledged
    std::size_t room_ = 0;   // in their last segment
    bool is_first_ = true;
};

}  // namespace starling::sim
