#include "runtime/os/memory.hpp"

#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <string>

// The control function of jemalloc. Its address is null in a process with another allocator.
extern "C" [[gnu::weak]] int mallctl(const char* name, void* old_value, std::size_t* old_size,
                                     void* new_value, std::size_t new_size);

namespace starling::io {
namespace {

// Version 1 writes a number near 2^63 for a group without a limit, and version 2 writes "max".
constexpr std::uint64_t no_memory_limit = 1ULL << 62U;

// A container sees its own group at the top, whatever its path is called.
std::uint64_t lowest_limit(std::filesystem::path folder, const std::filesystem::path& group,
                           const char* file) {
    const auto limit_here = [&] {
        std::uint64_t bytes = 0;
        return std::ifstream(folder / file) >> bytes ? bytes : no_memory_limit;
    };
    std::uint64_t lowest = limit_here();
    for (const auto& name : group.relative_path()) {
        folder /= name;
        lowest = std::min(lowest, limit_here());
    }
    return lowest;
}

}  // namespace

std::uint64_t memory_used(const std::filesystem::path& root) {
    std::uint64_t size = 0;
    std::uint64_t resident = 0;
    std::uint64_t of_files = 0;
    std::ifstream(root / "proc/self/statm") >> size >> resident >> of_files;
    const auto page_bytes = static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
    return (resident - std::min(resident, of_files)) * page_bytes;
}

std::uint64_t memory_allowed(const std::filesystem::path& root) {
    const std::filesystem::path top = root / "sys/fs/cgroup";
    std::uint64_t lowest = no_memory_limit;
    std::ifstream groups(root / "proc/self/cgroup");
    // Each line is "number:controllers:path".
    for (std::string number, controllers, group; std::getline(groups, number, ':') &&
                                                 std::getline(groups, controllers, ':') &&
                                                 std::getline(groups, group);) {
        if (controllers.empty()) {
            // Above memory.high the kernel throttles the process, which then misses its heartbeats.
            lowest = std::min({lowest, lowest_limit(top, group, "memory.max"),
                               lowest_limit(top, group, "memory.high")});
        } else if (("," + controllers + ",").find(",memory,") != std::string::npos) {
            lowest = std::min(lowest, lowest_limit(top / "memory", group, "memory.limit_in_bytes"));
        }
    }
    return lowest < no_memory_limit ? lowest : 0;
}

void return_free_memory() {
    if (mallctl != nullptr) {
        mallctl("arena.4096.purge", nullptr, nullptr, nullptr, 0);  // 4096 stands for all arenas
    } else {
        ::malloc_trim(0);
    }
}

void age_free_memory() {
    if (mallctl != nullptr) mallctl("arena.4096.decay", nullptr, nullptr, nullptr, 0);
}

}  // namespace starling::io
