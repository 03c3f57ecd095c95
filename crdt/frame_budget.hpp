// How many bytes a node that catches up asks a peer to put into one response.
//
// A response is useless until it is whole, and is lost with its link. So it should take a slow link
// about a second, while a fast link reaches the largest frame in five round trips.
//
// Not thread safe.
#pragma once

#include "base/limits.hpp"
#include "base/moment.hpp"

#include <algorithm>
#include <cstddef>

namespace starling::crdt {

class FrameBudget {
public:
    static constexpr std::size_t bytes_min = 8 * 1024;

    [[nodiscard]] std::size_t bytes() const { return bytes_; }

    // The quickest response stands for the round trip, which no smaller frame would shorten.
    void on_response(std::size_t size, Duration took) {
        quickest_ = std::min(quickest_, took);
        const Duration excess = took - quickest_;
        if (excess > slow) bytes_ = std::max(bytes_ / 2, bytes_min);
        if (excess < slow / 2 && size >= bytes_ / 2)
            bytes_ = std::min(2 * bytes_, limits::frame_bytes);
    }

private:
    static constexpr Duration slow = std::chrono::seconds{1};

    std::size_t bytes_ = bytes_min;
    Duration quickest_ = Duration::max();
};

}  // namespace starling::crdt
