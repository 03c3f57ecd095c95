// The number of an award: a ballot of the task's custodians.
//
// Order: round, then who had it granted: node, boot, term.  Each time a node begins to run a task
// is a new term of its boot, and within a term every award has a new round.  So no epoch is used
// twice, not by a node that restarted, nor by one that lost a task and took it again.
//
// A task that is tried again after it failed for good begins a new life (see HomeTag), in which
// every epoch is above those of the lives before.
//
// Values: thread safe to read.
#pragma once

#include "base/codec.hpp"
#include "base/ids.hpp"
#include "base/limits.hpp"

#include <compare>
#include <cstdint>

namespace starling::auction {

struct Epoch {
    std::uint32_t round = 0;
    NodeId granter;  // the node that runs the auction under this epoch
    Boot boot;       // of the granter
    std::uint64_t term = 0;

    // So many rounds belong to each life of a task.
    static constexpr std::uint32_t rounds_of_life = 1U << 16U;

    static constexpr std::uint32_t last_life = limits::task_rounds / rounds_of_life - 1;

    [[nodiscard]] std::uint32_t life() const { return round / rounds_of_life; }

    [[nodiscard]] std::uint32_t next_life() const { return std::min(life() + 1, last_life); }

    friend auto operator<=>(const Epoch&, const Epoch&) = default;

    void encode(Writer& out) const;
    static bool decode(Reader& in, Epoch& epoch);
};

}  // namespace starling::auction
