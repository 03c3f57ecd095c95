// Timers for the steps of a strict record that any node may take, such as closing a vote.
//
// Every node sets the same timer. The live nodes are ranked for each name, and the node of rank k
// takes the step k x 200 ms after it is due. So one node usually acts, and none is needed.
//
// Invariants:
//   I1  A timer never fires before it is due.
//   I2  It fires again, after 0.5 s and then at most every 4 s, until it is set again or cleared.
//       So a step that failed needs no retry of its own.
//   I3  At most 64 timers fire in 20 ms.
//
// Not thread safe.
#pragma once

#include "base/moment.hpp"
#include "base/timers.hpp"
#include "gossip/gossip.hpp"

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace starling::node {

// How this node is ranked. If one node is the natural one for a step, it says `first` and all
// others say `fallback`.
enum class StepRank : std::uint8_t { equal, first, fallback };

class StepTimers {
public:
    static constexpr Duration rank_delay = std::chrono::milliseconds{200};

    explicit StepTimers(const gossip::Gossip& gossip) : gossip_(gossip) {}

    // Setting the same time again changes nothing.
    void set(const std::string& name, BootTime due, StepRank rank = StepRank::equal);
    void clear(const std::string& name);

    // The names whose step this node should take now.
    [[nodiscard]] std::vector<std::string> take_due(BootTime now);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    struct Timer {
        BootTime due{};
        StepRank rank{};
        std::optional<Duration> retry{};  // nothing: it is not ranked yet
    };

    [[nodiscard]] Duration delay_of(const std::string& name, StepRank rank) const;

    const gossip::Gossip& gossip_;
    std::map<std::string, Timer> timers_;
    Timers<std::string> order_;
    BootTime paused_until_{};
};

}  // namespace starling::node
