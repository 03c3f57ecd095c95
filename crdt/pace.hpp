// Catching up goes as fast as the disk, and no faster: else memory grows with what is missing, and
// every answer waits behind it.
//
//   ask ──> a step: stored batches, a part of a snapshot, slots joined ──add──> on their way
//    ^                                                                              │
//    └── has_room(): all steps but the last are durable, or small <──on_disk────────┘
//
// Invariants:
//   I1  Only the bytes of catching up count: a disk that is slow, or busy with other writes, delays
//       it and never stops it.
//   I2  The last step does not count: the next one is fetched while the disk writes it.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"

#include <cstddef>
#include <cstdint>
#include <deque>

namespace starling::crdt {

class Pace {
public:
    // At the start of a turn: the numbers of the last batch that the journal got, and of the last
    // one that is durable.
    void on_disk(std::uint64_t handed, std::uint64_t durable);

    // The turn's records from number `first` on are those of a step.
    void add(const Effects& out, std::size_t first);

    [[nodiscard]] bool has_room() const;

private:
    struct Step {
        std::uint64_t batch = 0;
        std::size_t bytes = 0;
    };

    std::deque<Step> steps_;  // oldest first, one a batch
    std::size_t bytes_ = 0;
    std::size_t room_ = 0;
    std::uint64_t handed_ = 0;
};

}  // namespace starling::crdt
