// Keeps the values that lost a conflict with a conditional write, a patch or a delete, after the
// next write has replaced them. They stay listed until somebody resolves the conflict.
//
//   key      starling/conflict-lost/HASH OF THE KEY/WRITTEN_MS/VERSION, a row that no reader sees;
//            for a delete, a `d` follows the time
//   value    the value that lost
//   author   its agent and reason, and its key in place of a trace
//
// Invariants:
//   I1  A loser is stored before the write that replaces it, so no node has only that write.
//   I2  Two nodes that replace the same loser store the same key.
//   I3  A loser expires after `kept_for`, or earlier with its own ttl.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "node/kit/turn.hpp"
#include "node/policy/policy.hpp"
#include <starling/state.hpp>

#include <chrono>
#include <map>
#include <set>
#include <span>
#include <string>
#include <vector>

namespace starling::node {

// The oldest of the key: at most 64, and as many as fit into a page.
[[nodiscard]] std::vector<Rival> overwritten_values(crdt::Store& store, const std::string& key,
                                                    const Turn& turn);

class OverwrittenValues {
public:
    static constexpr std::chrono::days kept_for{7};

    explicit OverwrittenValues(crdt::Store& store);

    // Stores the losers that these operations are about to replace.
    [[nodiscard]] Result<void> keep(std::span<const crdt::Operation> operations,
                                    bool is_conditional, const Policy& policy, const Turn& turn);

    // Deletes those that overwritten_values() returns.
    void drop(const std::string& key, const Turn& turn);

    void on_change(const crdt::Change& change);

    // Those that have overwritten values, which may have expired.
    [[nodiscard]] const std::set<std::string>& keys() const { return keys_; }

private:
    [[nodiscard]] Result<void> keep_loser(const crdt::View& view, const crdt::Sibling& loser,
                                          const Turn& turn);
    void drop_rows(const std::vector<crdt::View>& rows, const Turn& turn);
    void index(const std::string& stem);

    crdt::Store& store_;
    std::set<std::string> keys_;
    std::map<std::string, std::string> key_of_stem_;
};

}  // namespace starling::node
