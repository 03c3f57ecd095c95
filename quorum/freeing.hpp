// When the name of a register comes free, and which names a voter looks after.
//
//   removed, released ── 5 s, or two minutes if clients named operations ─┐
//   closed decision ──── its retention (past_decisions.hpp) ──────────────┼──> over
//   lease ── its term has passed for a minute ── ended by a voter ────────┘
//
//   over ── a round that all accept who sit ──> purge ── each voter drops the record ──> free
//
// Most names are freed by the node that ended them, which sees all accept the end
// (proposer.hpp, I6).  Voters look after what is left, because one was away or it had to wait.
//
// Invariants:
//   I1  A voter looks at few names at a time, so that a restart with many costs little, and at more
//       the more there are, so that they do not pile up.
//   I2  While a voter that sits is away nothing is looked at: a name needs them all.
//
// Not thread safe.
#pragma once

#include "base/moment.hpp"
#include "base/timers.hpp"
#include "quorum/state.hpp"

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

namespace starling::quorum {

// How long a state must be unchanged, at least, before voters may drop it; nothing: it is in use.
[[nodiscard]] std::optional<Duration> over_after(const State& state);

// The same for a lease that is not released, before a voter ends it.
[[nodiscard]] Duration ended_after(const Lease& lease);

// Whether it may have results of operations that clients named.
[[nodiscard]] bool has_named_results(const State& state);

class Freeing {
public:
    // This voter's place among so many.
    Freeing(std::size_t place, std::size_t voters) : place_(place), voters_(voters) {}

    // From `over` on the name may come free, as its record stands now.  Told once, it looks again
    // by itself.
    void note(const std::string& name, BootTime over);

    void forget(const std::string& name) { timers_.set(name, std::nullopt); }

    // Names whose records are to be looked at.
    [[nodiscard]] std::vector<std::string> take_due(BootTime now, bool all_reachable);

    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    [[nodiscard]] std::size_t size() const { return timers_.size(); }

private:
    std::size_t place_;
    std::size_t voters_;
    Timers<std::string> timers_;
    BootTime next_look_{};
};

}  // namespace starling::quorum
