// How many events a consumer may have beyond its slots, so that it need not wait for the node after
// each handler.
//
//   none ──a prompt report while all slots are busy──> one delivery more ──> ... ──> `events_max`
//     ^────────a late report, a redelivery, or a delivery that came back unstarted────────┘
//
// A report is prompt if its delivery, with its wait at the consumer, took less than
// `prompt_within`. Slow handlers thus get no extra deliveries, which would delay a handover.
//
// Not thread safe.
#pragma once

#include "base/moment.hpp"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

namespace starling::node {

class GroupPrefetch {
public:
    static constexpr std::size_t events_max = 64;
    static constexpr Duration prompt_within = std::chrono::milliseconds{50};

    struct Sent {
        std::uint64_t number = 0;  // counts the deliveries of the consumer
        BootTime at{};
    };

    void allow(std::size_t batch) { most_ = events_max / batch; }

    [[nodiscard]] std::size_t deliveries() const { return deliveries_; }

    [[nodiscard]] Sent on_sent(BootTime now) { return {++sent_, now}; }

    void on_report(const Sent& sent, bool is_busy, BootTime now) {
        if (sent.number <= stopped_at_) return;
        if (now - sent.at >= prompt_within) return stop();
        if (is_busy) deliveries_ = std::min(deliveries_ + 1, most_);
    }

    // The deliveries in flight cannot start it again, so the consumer gets down to its slots.
    void stop() {
        deliveries_ = 0;
        stopped_at_ = sent_;
    }

private:
    std::size_t most_ = 0;
    std::size_t deliveries_ = 0;
    std::uint64_t sent_ = 0;
    std::uint64_t stopped_at_ = 0;
};

}  // namespace starling::node
