// How much memory this process uses, and how much its control group allows.
//
// Both read files, so call them outside the node's loop. Thread safe.
#pragma once

#include <cstdint>
#include <filesystem>

namespace starling::io {

// The resident bytes without those of mapped files, which the kernel can drop. 0: unknown.
[[nodiscard]] std::uint64_t memory_used(const std::filesystem::path& root = "/");

// The lowest limit of the control group and those above it, in version 1 or 2. 0: there is none.
[[nodiscard]] std::uint64_t memory_allowed(const std::filesystem::path& root = "/");

}  // namespace starling::io
