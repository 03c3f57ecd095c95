// Which records of this node refer to which blobs. Such a record is an owner of the blob.
//
// The owners follow from the records that a turn stores, so no core has to report them.
//
// Invariants:
//   I1  The row of an owner is stored and erased in the same commit as its record.
//
// Not thread safe.
#pragma once

#include "base/blob_ref.hpp"
#include "base/effects.hpp"
#include "base/records.hpp"

#include <functional>
#include <map>
#include <string>
#include <vector>

namespace starling::node {

class BlobOwners {
public:
    struct Change {
        BlobRef blob;
        Table table{};
        bool is_added = false;
    };

    // Returns the stored owners as additions.
    [[nodiscard]] std::vector<Change> load(const RecordSource& records);

    // Call it once for each turn, after the last record that may refer to a blob.
    [[nodiscard]] std::vector<Change> follow(Effects& out);

private:
    using Owners = std::map<std::string, std::vector<BlobRef>, std::less<>>;  // by table and key

    void add(const std::string& name, std::vector<BlobRef> blobs, std::vector<Change>& changes);
    Owners::iterator remove(Owners::iterator owner, std::vector<Change>& changes, Effects& out);

    Owners owners_;
    std::string name_;  // scratch
};

}  // namespace starling::node
