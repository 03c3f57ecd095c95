// The newest committed events, so that a listener that keeps up never waits for SQLite.
//
// Invariants:
//   I1  It holds every stored event from its first one on. That relies on the event log, which
//       only appends, with ascending keys.
//   I2  It holds nothing until somebody has fetched events.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "node/core/core.hpp"
#include "runtime/driver/fold_thread.hpp"

#include <cstddef>
#include <deque>
#include <optional>

namespace starling::io {

class EventTail {
public:
    static constexpr std::size_t bytes_max = 1024 * 1024;

    void follow(const Effects& committed);

    // What Journal::range() would return, or nothing if the range begins before the tail.
    [[nodiscard]] std::optional<Fetched> fetch(const FetchOrder& order);

private:
    void drop_first();

    std::deque<node::FetchedRecord> records_;
    std::size_t bytes_ = 0;
    bool is_wanted_ = false;
};

}  // namespace starling::io
