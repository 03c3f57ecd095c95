// How far this node has the volatile writes of each origin, so that a task or an event does not
// overtake them. The writes themselves travel apart from the store (services/state/volatile_keys).
//
//   a recent batch with an event comes with a volatile write of its origin ──> it waits for that
//
// Invariants:
//   I1  A node that has reached a write has the value of that and each earlier write of the origin,
//       or a later value of its key, unless the value has expired.
//   I2  A batch waits for `patience` after the last row of its origin, and `hold_max` at most.
//   I3  Nothing here reaches the journal.
//
// Not thread safe.
#pragma once

#include "base/moment.hpp"
#include "crdt/dot.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>

namespace starling::crdt {

class VolatileOrder {
public:
    static constexpr Duration patience = std::chrono::seconds{1};
    static constexpr Duration hold_max = std::chrono::seconds{4};
    // A position names a write for so long after its value has expired, because clocks differ.
    static constexpr Duration grace = std::chrono::seconds{10};

    struct Reached {
        std::uint64_t number = 0;
        BootTime until{};      // then no position names the write any more
        bool spreads = false;  // nodes pass the origin's writes on to their neighbours
        BootTime heard{};      // the last row
    };

    struct LastWrite {
        std::uint64_t number = 0;
        BootTime until{};              // all values that this node has written have expired by then
        std::uint64_t expires_ms = 0;  // the same by the wall clock
    };

    void on_write(const Origin& own, const LastWrite& write, bool spreads);
    void on_row(const Origin& origin, BootTime now);
    // Returns whether that is news.
    bool reach(const Origin& origin, const Reached& reached);
    void drop_expired(BootTime now);

    // Nothing: no value that this node has written is alive.
    [[nodiscard]] const std::optional<LastWrite>& last_write() const { return last_write_; }

    [[nodiscard]] const std::map<Origin, Reached>& reached() const { return reached_; }

    // 0: none is known.
    [[nodiscard]] std::uint64_t number_of(const Origin& origin) const;

    [[nodiscard]] bool has(const Dot& write) const {
        return write.counter <= number_of(write.origin);
    }

    // Whether a batch that came at `since` must still wait for this write. If so, take_held() gives
    // its origin.
    [[nodiscard]] bool holds(const Dot& write, BootTime since, BootTime now);

    // The origins whose first waiting batch must be looked at again.
    [[nodiscard]] std::set<Origin> take_held();

    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    std::map<Origin, Reached> reached_;
    std::optional<LastWrite> last_write_;
    std::set<Origin> held_;
    std::optional<BootTime> held_until_;  // the earliest
    std::optional<BootTime> sweep_at_;
};

}  // namespace starling::crdt
