// Puts the files of the journal's tests into memory if there is room. The tests sync and delete
// files about 30,000 times, which takes minutes on a throttled disk, and none of them needs a
// real sync.
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <system_error>

namespace starling::journal::files_in_memory {
namespace {

bool use_shared_memory() noexcept {
    constexpr const char* directory = "/dev/shm";
    constexpr std::uintmax_t bytes_needed = 1U << 30U;
    std::error_code error;
    const auto space = std::filesystem::space(directory, error);
    // NOLINTNEXTLINE(concurrency-mt-unsafe): main() has not started yet
    return !error && space.available >= bytes_needed && ::setenv("TMPDIR", directory, 1) == 0;
}

[[maybe_unused]] const bool is_in_memory = use_shared_memory();

}  // namespace
}  // namespace starling::journal::files_in_memory
