// A Bloom filter over hashes, in bytes that its user owns. Their size is a multiple of eight.
//
// The log of causes stores such filters, so the bits of a key must never change.
//
// Pure functions, thread safe.
#pragma once

#include "base/bytes.hpp"

#include <cstdint>

namespace starling {

void add_to_filter(Bytes& filter, std::uint64_t key);

// False: the key was never added. A filter of less than eight bytes rules out nothing.
[[nodiscard]] bool filter_may_have(ByteView filter, std::uint64_t key);

}  // namespace starling
