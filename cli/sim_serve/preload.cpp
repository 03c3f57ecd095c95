// The library that is preloaded into the processes of a simulation: `starling sim serve` and the
// Python interpreter. It replaces the C library's clocks and randomness, which also reaches native
// extensions and names that were imported earlier.
//
// Each process sets the three variables itself. Until it does, the functions ask the kernel.
// The library needs nothing but the C library. Not thread safe: one thread runs at a time.
#include "cli/sim_serve/virtual_clocks.hpp"

#include <dlfcn.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

#include <array>
#include <cstdarg>
#include <cstdint>
#include <ctime>

#define STARLING_PRELOADED __attribute__((visibility("default")))

extern "C" {
STARLING_PRELOADED std::int64_t starling_sim_now = -1;     // nanoseconds; negative: real clocks
STARLING_PRELOADED std::int64_t starling_sim_boot = 0;     // CLOCK_BOOTTIME at time 0
STARLING_PRELOADED std::uint64_t starling_sim_random = 0;  // a generator's state; 0: real entropy
}

namespace {

using SystemCall = long (*)(long, ...);

SystemCall real_system_call = nullptr;

SystemCall kernel() {
    if (real_system_call == nullptr) {
        real_system_call = reinterpret_cast<SystemCall>(::dlsym(RTLD_NEXT, "syscall"));
    }
    return real_system_call;
}

// SplitMix64.
std::uint64_t next_random() {
    std::uint64_t mixed = starling_sim_random += 0x9e3779b97f4a7c15ULL;
    mixed = (mixed ^ mixed >> 30U) * 0xbf58476d1ce4e5b9ULL;
    mixed = (mixed ^ mixed >> 27U) * 0x94d049bb133111ebULL;
    return mixed ^ mixed >> 31U;
}

}  // namespace

extern "C" {

STARLING_PRELOADED int clock_gettime(clockid_t clock, timespec* time) noexcept {
    constexpr std::int64_t second = 1'000'000'000;
    if (starling_sim_now < 0) return static_cast<int>(kernel()(SYS_clock_gettime, clock, time));
    const bool is_wall =
        clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE || clock == CLOCK_TAI;
    const std::int64_t origin = clock == CLOCK_BOOTTIME ? starling_sim_boot
                                : is_wall ? starling::cli::virtual_epoch_seconds * second
                                          : starling::cli::virtual_uptime_seconds * second;
    time->tv_sec = (origin + starling_sim_now) / second;
    time->tv_nsec = (origin + starling_sim_now) % second;
    return 0;
}

STARLING_PRELOADED int gettimeofday(timeval* time, void* /*zone*/) noexcept {
    timespec now{};
    const int result = clock_gettime(CLOCK_REALTIME, &now);
    *time = {now.tv_sec, now.tv_nsec / 1000};
    return result;
}

STARLING_PRELOADED time_t time(time_t* copy) noexcept {
    timespec now{};
    clock_gettime(CLOCK_REALTIME, &now);
    if (copy != nullptr) *copy = now.tv_sec;
    return now.tv_sec;
}

STARLING_PRELOADED ssize_t getrandom(void* buffer, size_t size, unsigned flags) {
    if (starling_sim_random == 0) return kernel()(SYS_getrandom, buffer, size, flags);
    auto* bytes = static_cast<std::uint8_t*>(buffer);
    for (size_t i = 0; i < size; ++i) bytes[i] = static_cast<std::uint8_t>(next_random());
    return static_cast<ssize_t>(size);
}

STARLING_PRELOADED int getentropy(void* buffer, size_t size) {
    return getrandom(buffer, size, 0) < 0 ? -1 : 0;
}

// Programs that were built for an old C library, such as conda's Python, call getrandom this way.
STARLING_PRELOADED long syscall(long number, ...) noexcept {
    std::va_list list;
    va_start(list, number);
    void* first = va_arg(list, void*);
    std::array<unsigned long, 5> rest{};
    for (unsigned long& argument : rest) argument = va_arg(list, unsigned long);
    va_end(list);
    if (number == SYS_getrandom) return getrandom(first, rest[0], static_cast<unsigned>(rest[1]));
    return kernel()(number, first, rest[0], rest[1], rest[2], rest[3], rest[4]);
}
}
