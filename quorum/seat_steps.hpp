// Which change of the electorate a voter wants next.  This decides only when the voters change;
// seating.hpp decides whether a change is safe.
//
// Invariants:
//   I1  One voter is replaced at a time, and only if there is a spare.
//   I2  Seats are added and removed only to reach the count that is wished for, or for the
//       handover of a sole voter.
//
// Pure functions: thread safe.
#pragma once

#include "base/ids.hpp"
#include "base/limits.hpp"
#include "base/moment.hpp"
#include "quorum/electorate.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

namespace starling::quorum {

// The requests of the policy and of the members.
struct Wishes {
    std::size_t count = 0;  // of seats, odd and at most limits::voters; 0: as many as there are
    Duration replace_after = limits::voter_replaced_after;
    std::vector<NodeId> spares{};   // nodes that may be given a seat, the best first
    std::vector<NodeId> leaving{};  // nodes that give up their seat if a spare takes it
    bool is_urgent = false;         // vacate after replace_after, even without a spare

    friend bool operator==(const Wishes&, const Wishes&) = default;

    [[nodiscard]] bool shrinks(const Electorate& electorate) const {
        return electorate.is_in_handover() || (count != 0 && count < electorate.size());
    }
};

// Of a node that has a seat and cannot be reached.
struct Absence {
    BootTime since{};
    Duration kept_for{};  // then its seat is vacated, even without a spare
};

using Absences = std::map<NodeId, Absence>;

struct Step {
    enum class Action : std::uint8_t { vacate, pass, sit, grow, pair, shrink };

    Action action{};
    std::vector<NodeId> nodes{};  // whose seats it changes; none for `grow` and `pair`
};

[[nodiscard]] std::optional<Step> next_step(const Electorate& electorate, const Wishes& wishes,
                                            const Absences& absences, BootTime now);

// The next time after `now` at which an absence may call for a step.
[[nodiscard]] std::optional<BootTime> next_step_at(const Wishes& wishes, const Absences& absences,
                                                   BootTime now);

}  // namespace starling::quorum
