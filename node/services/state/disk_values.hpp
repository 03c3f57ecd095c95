// Keeps the values of shared keys in blobs, under a prefix whose rule has "storage": "disk".
//
//   write ──waits in BlobWrites──> the stored value is read, if a patch or a condition needs it
//         ──> the new value is stored and copied ──> the operation gets its reference
//
// Invariants:
//   I1  An operation refers only to a blob that is on this node's disk. Any other value stays in
//       memory, so the rule never changes what a key holds.
//   I2  A patch or a condition sees a value of at most 64 KiB, whatever the rule is now.
//   I3  A patched or updated value stays in memory with its ancestry, because nodes join concurrent
//       changes without reading the disk. Near its memory limit the writer stores it without one.
//       Either way the operation says so, and all nodes merge alike.
//
// Errors: value_unavailable, and those of Blobs::put(). Not thread safe.
#pragma once

#include "base/blob_ref.hpp"
#include "crdt/values.hpp"
#include "node/kit/service.hpp"
#include <starling/state.hpp>

#include <optional>
#include <vector>

namespace starling::node {

class DiskValues {
public:
    explicit DiskValues(const Cores& cores)
        : blobs_(cores.blobs), store_(cores.store), rules_(cores.rules), health_(cores.health) {}

    // Whether the step may read or store a value on the disk.
    [[nodiscard]] bool concerns(const WriteStep& step, Effects& out);

    // The blobs that the step must read before it runs.
    [[nodiscard]] std::vector<BlobRef> reads_of(const WriteStep& step, Effects& out);

    // Replaces references with the values that the step needs (I2).
    [[nodiscard]] std::optional<Error> insert_values(const WriteStep& step,
                                                     std::vector<crdt::View>& views) const;

    // Begins to store the values that belong on the disk. Each step has one operation.
    [[nodiscard]] std::vector<BlobRef> store(const std::vector<WriteStep>& steps,
                                             const std::vector<crdt::Operation>& operations,
                                             const Turn& turn);

    // Replaces those values with their references (I1).
    [[nodiscard]] std::optional<Error> insert_references(
        const std::vector<WriteStep>& steps, std::vector<crdt::Operation>& operations) const;

private:
    [[nodiscard]] bool is_on_disk(std::string_view key) const;
    [[nodiscard]] bool has_spare_memory() const;
    // Empty if the operation has no value that belongs on the disk.
    [[nodiscard]] Bytes body_of(const WriteStep& step, const crdt::Operation& operation) const;

    Blobs& blobs_;
    crdt::Store& store_;
    const StandingRules& rules_;
    const DriverHealth& health_;
};

}  // namespace starling::node
