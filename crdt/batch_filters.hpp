// Which parts of the log may have changed a key. It replaces the stored index of history.hpp, is
// built only when a client asks for a history, and is lost with the process.
//
//   gaps() ──their stored batches──> add() ──> runs ──runs_with(key)──> the batches to search
//
// A run is a sequence of batches of one origin, with a Bloom filter of the keys that they change.
//
// Invariants:
//   I1  Between two passes over the gaps, the runs of an origin hold all of its stored batches up
//       to their last one, so the others are in gaps().
//   I2  No counter is missing within a run, and one fetch returns all of its batches.
//
// Not thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/hlc.hpp"
#include "crdt/dot.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <string_view>
#include <vector>

namespace starling::crdt {

// The batches that begin between two dots, both included.
struct BatchRange {
    Dot first;
    Dot last;
};

class BatchFilters {
public:
    static constexpr std::size_t run_bytes = 64 * 1024;  // at most, unless it has one batch
    static constexpr std::size_t filter_bytes = 2048;    // for the shortest writes, 16 bits each

    struct Candidate {
        BatchRange batches;
        HybridTime newest;
    };

    // Disjoint ranges that hold every stored batch which was not added, also of unknown origins.
    [[nodiscard]] std::vector<BatchRange> gaps() const;

    // Takes a record of Table::batches, which is in `volume` or an earlier one.
    // REQUIRES: no batch comes twice.
    void add(const Dot& first, ByteView record, std::uint64_t volume);

    // Forgets the runs whose volumes have been dropped.
    void drop_before(std::uint64_t volume);

    // The runs that may have changed the key at the rank `until` or below, the newest last.
    [[nodiscard]] std::vector<Candidate> runs_with(std::string_view key, HybridTime until) const;

private:
    struct Run {
        std::uint64_t first = 0;  // the counters with which its first and last batch begin
        std::uint64_t last = 0;
        std::uint64_t next = 0;  // with which the batch after them begins
        std::uint64_t volume = 0;
        std::size_t bytes = 0;
        HybridTime oldest{UINT64_MAX};  // the ranks of its changes
        HybridTime newest{};
        Bytes filter{};  // empty while it has only events
    };

    std::map<Origin, std::vector<Run>> runs_;  // no origin is without one
};

}  // namespace starling::crdt
