// The kinds of storage that the policy gives a key.
//
// Each duty that depends on the kind switches over all of them, here or where the duty is, so a new
// kind does not compile until it has a verdict for writes, reads and large values.
//
// Pure functions, thread safe.
#pragma once

#include <cstdint>

namespace starling::node {

enum class KeyStorage : std::uint8_t {
    memory,     // a shared key: in the memory and the journal of every node
    disk,       // the same, but a value over 1 KiB is a blob (services/state/disk_values.hpp)
    strict,     // the voters agree on each value, and every node keeps a copy
    transient,  // a volatile key: in memory only (services/state/volatile_keys.hpp)
};

// Whether a write needs a majority of the voters, so that the key has one history.
[[nodiscard]] constexpr bool needs_voters(KeyStorage storage) {
    switch (storage) {
        case KeyStorage::strict:
            return true;
        case KeyStorage::memory:
        case KeyStorage::disk:
        case KeyStorage::transient:
            return false;
    }
    return false;
}

// Whether the key's values are in the replicated store, and so in journals, exports and backups.
[[nodiscard]] constexpr bool is_persistent(KeyStorage storage) {
    switch (storage) {
        case KeyStorage::memory:
        case KeyStorage::disk:
        case KeyStorage::strict:
            return true;
        case KeyStorage::transient:
            return false;
    }
    return false;
}

// Whether a value that was written under one kind is also shown under the other.
[[nodiscard]] constexpr bool show_same_values(KeyStorage one, KeyStorage other) {
    return needs_voters(one) == needs_voters(other) && is_persistent(one) == is_persistent(other);
}

}  // namespace starling::node
