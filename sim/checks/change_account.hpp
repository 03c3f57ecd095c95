// Checks that an acknowledged update, patch or delete of a shared key takes effect, or is listed as
// a conflict. It compares a client's record of one key with what one node shows in the end.
//
//      list     {"sold": [N, ...]}                  update N appends N
//      map      {"robots": {"rK": {"todoN": N}}}    patch N replaces todoN by doneN
//      record   {"todo0": 0}                        write N adds doneN, and races a delete
//      counter  the sum of 2^N                      addition N races deletes
//
// A counter has a witness: a set into which each addition inserts its amount, and which each delete
// deletes, in the same batch. So the set says which additions the deletes had seen.
//
// Invariants:
//   updates_are_kept      an update is in the final list, or in a listed conflict
//   updates_are_atomic    if no fault was near the key's updates, it is in the final list
//   patches_take_effect   patches of disjoint paths are all in the final map, whatever the faults
//   deletes_take_effect   nothing that a delete had seen is shown, and a record that outlives a
//                         delete is listed with it
//   unseen_writes_survive a write or an addition that no delete had seen is shown, and a counter is
//                         never listed as a conflict
//
// Excuse: a write that only a disk holds while its clone runs can bring back what a delete
// had seen, because the clone lets the mesh free the tombstone.
//
// Pure functions: thread safe.
#pragma once

#include "sim/checks/check.hpp"
#include <starling/state.hpp>

#include <cstdint>
#include <string>
#include <vector>

namespace starling::sim {

enum class KeyShape : std::uint8_t { list, map, record, counter };

// A request that was sent and not refused, so it may have taken effect.
struct SentChange {
    std::uint32_t number = 0;  // unique within the key, and below 63
    bool is_delete = false;
    Duration began{};
    Duration ended = Duration::max();  // its answer came
    bool must_be_kept = false;         // it was acknowledged, and no lost disk excuses it
    bool is_set_aside = false;         // on a disk that a clone without it replaces for a while

    // Of a delete. The least that it saw of a counter, and whether it saw no write of a record.
    std::int64_t seen_sum = 0;
    bool saw_only_base = false;
};

struct ChangedKey {
    std::string name;
    KeyShape shape{};
    std::vector<SentChange> changes{};
    bool is_calm = false;  // no fault was near
};

// A key as one node shows it.
struct ShownKey {
    std::vector<Value> values{};  // of a counter, the elements of its witness
    std::int64_t sum = 0;
    std::vector<Rival> listed{};
};

// The names of the fields of change N.
[[nodiscard]] std::string robot_field(std::uint32_t number);
[[nodiscard]] std::string todo_field(std::uint32_t number);
[[nodiscard]] std::string done_field(std::uint32_t number);

[[nodiscard]] constexpr std::int64_t amount_of_addition(std::uint32_t number) {
    return std::int64_t{1} << number;
}

void expect_changes(Findings& findings);
void check_changes(const ChangedKey& key, const ShownKey& shown, std::uint32_t host, Duration now,
                   Findings& findings);

}  // namespace starling::sim
