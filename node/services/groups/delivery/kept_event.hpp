// An event that stays in memory from the feed's read until its first delivery, which then needs no
// second read of the log. All groups of a node share one budget.
//
// Not thread safe.
#pragma once

#include "crdt/event_log.hpp"

#include <cstddef>

namespace starling::node {

class KeptEvent {
public:
    static constexpr std::size_t all_bytes_max = std::size_t{16} * 1024 * 1024;

    // `all_bytes` counts all kept events, and outlives them.
    KeptEvent(const crdt::StoredEvent& event, std::size_t& all_bytes)
        : event_(event), all_bytes_(all_bytes) {
        all_bytes_ += bytes();
    }

    KeptEvent(const KeptEvent&) = delete;
    KeptEvent& operator=(const KeptEvent&) = delete;

    ~KeptEvent() { all_bytes_ -= bytes(); }

    [[nodiscard]] const crdt::StoredEvent& event() const { return event_; }

private:
    [[nodiscard]] std::size_t bytes() const {
        return sizeof(*this) + event_.type.size() + event_.contents.size() + event_.agent.size() +
               event_.reason.size() + event_.trace.size() + event_.id.size();
    }

    crdt::StoredEvent event_;
    std::size_t& all_bytes_;
};

}  // namespace starling::node
