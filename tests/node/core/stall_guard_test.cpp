#include "node/core/stall_guard.hpp"

#include <catch2/catch.hpp>

#include <chrono>
#include <cstdint>

namespace starling::node::stall_guard_test {
namespace {

using namespace std::chrono_literals;

TEST_CASE("a disk stalls when no commit has ended for 5 s, until one does", "[node][stall]") {
    StallGuard guard;
    BootTime now{1h};
    guard.observe(1, 0, now);
    while (const auto due = guard.next_deadline()) guard.observe(1, 0, now = *due);
    CHECK(guard.is_stalled());
    CHECK(now == BootTime{1h + 5s});
    guard.observe(2, 1, now + 1min);
    CHECK_FALSE(guard.is_stalled());
}

TEST_CASE("a disk that falls behind but ends commits does not stall", "[node][stall]") {
    StallGuard guard;
    for (std::uint64_t second = 1; second < 100; ++second) {
        guard.observe(second, second / 4, BootTime{std::chrono::seconds{second}});
        CHECK_FALSE(guard.is_stalled());
    }
}

TEST_CASE("a process that is paused during a commit does not blame its disk", "[node][stall]") {
    StallGuard guard;
    guard.observe(1, 0, BootTime{1h});
    guard.observe(1, 0, BootTime{2h});
    CHECK_FALSE(guard.is_stalled());
}

}  // namespace
}  // namespace starling::node::stall_guard_test
