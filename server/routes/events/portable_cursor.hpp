// A cursor into the events that a remote client can take to another node.
//
//     NODE~TIME~FLOOR~REPLAYING~OFFSET
//
// Each node has its own order of events, so an offset means nothing at another one. That node
// replays its events from 30 s before TIME, but none from before FLOOR, where the reader began.
// The reader drops the events that it has seen already. A plain offset is accepted too.
//
// Not thread safe.
#pragma once

#include <starling/event.hpp>

#include <cstdint>
#include <optional>
#include <string>

namespace starling::cli {

class PortableCursor {
public:
    // `query.after` is empty, an offset, or the text() of a cursor of any node.
    PortableCursor(const std::string& node_id, const EventQuery& query);

    // Sets where the query begins.
    void apply_to(EventQuery& query) const;

    void advance(const EventPage& page);

    [[nodiscard]] std::string text() const;

private:
    std::string node_;
    std::optional<std::uint64_t> since_ms_;  // of the reader's own query
    std::string offset_;
    std::uint64_t time_ms_;  // the reader has the events up to about this time
    std::uint64_t floor_ms_;
    bool is_replaying_ = false;
};

}  // namespace starling::cli
