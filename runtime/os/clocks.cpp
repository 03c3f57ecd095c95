#include "runtime/os/clocks.hpp"

#include "base/assert.hpp"

#include <algorithm>
#include <ctime>

namespace starling::io {
namespace {

Duration read(clockid_t clock) {
    timespec time{};
    STARLING_ASSERT(clock_gettime(clock, &time) == 0);
    return std::chrono::seconds{time.tv_sec} + std::chrono::nanoseconds{time.tv_nsec};
}

}  // namespace

Moment read_clocks() {
    return {BootTime{read(CLOCK_BOOTTIME)}, WallTime{read(CLOCK_REALTIME)}};
}

std::chrono::steady_clock::time_point deadline_in(std::chrono::milliseconds timeout) {
    constexpr std::chrono::milliseconds longest = std::chrono::hours{24} * 36'500;
    return std::chrono::steady_clock::now() +
           std::clamp(timeout, std::chrono::milliseconds{0}, longest);
}

}  // namespace starling::io
