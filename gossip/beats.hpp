// Whom to tell that this node lives, and when: one beat a period, to its observers in turn.
//
//      ann        bob        cyd        ann        bob         each hears of it every third period,
//      |──period──|──period──|──period──|──period──|           and when to expect it again
//
// Invariants:
//   I1  At most one beat per limits::heartbeat_period.  It goes out early where something else woke
//       this node, so that it wakes less often; the next is not earlier for that.
//   I2  While the observers stay the same, each hears no later than next_to() told it.  Those that
//       come have their turn after all others: no promise is broken for them.
//   I3  A beat that crosses several hops takes as many periods, so each node forwards about as many
//       beats as it sends. A round of all observers still takes at most `round_max`.
//
// Not thread safe.
#pragma once

#include "base/ids.hpp"
#include "base/limits.hpp"
#include "base/moment.hpp"

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

namespace starling::gossip {

class Beats {
public:
    static constexpr Duration round_max = 20 * limits::heartbeat_period;

    // The first is due at `phase`.
    explicit Beats(BootTime phase) : next_(phase) {}

    // Replaces the observers; those that stay keep their turns.
    void tell(std::span<const NodeId> observers);

    void set_hops(const NodeId& observer, std::uint32_t hops);  // I3

    // Whose turn it is; nobody: not yet.
    [[nodiscard]] std::optional<NodeId> tick(BootTime now);

    [[nodiscard]] std::optional<BootTime> deadline() const {
        return turns_.empty() ? std::nullopt : std::optional{next_};
    }

    // Until the next beat to this node; zero: it is no observer.
    [[nodiscard]] Duration next_to(const NodeId& observer, BootTime now) const;

private:
    struct Turn {
        NodeId observer;
        std::uint32_t hops = 1;
    };

    [[nodiscard]] Duration length_of(const Turn& turn) const;

    std::vector<Turn> turns_;  // the first is next
    BootTime next_;
};

}  // namespace starling::gossip
