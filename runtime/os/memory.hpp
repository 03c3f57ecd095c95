// How much memory this process uses and may use, and the return of free memory.
//
// The program links jemalloc, whereas the library uses the allocator of its host. Thread safe.
#pragma once

#include <cstdint>
#include <filesystem>

namespace starling::io {

// This function and the next read files, so call them outside the node's loop.
//
// The resident bytes without those of mapped files, which the kernel can drop. 0: unknown.
[[nodiscard]] std::uint64_t memory_used(const std::filesystem::path& root = "/");

// The lowest limit of the control group and those above it, in version 1 or 2. 0: there is none.
[[nodiscard]] std::uint64_t memory_allowed(const std::filesystem::path& root = "/");

// Returns the allocator's free pages to the system. It takes time in proportion to the heap.
void return_free_memory();

// Returns only those that have been free for long enough. jemalloc does that by itself only while
// the process allocates.
void age_free_memory();

}  // namespace starling::io
