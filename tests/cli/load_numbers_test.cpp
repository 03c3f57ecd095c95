#include "cli/load/freshness.hpp"
#include "cli/load/numbers.hpp"

#include <catch2/catch.hpp>

using namespace starling::cli;
using namespace std::chrono_literals;

namespace {

constexpr NodeSet all_three = 0b111;

Freshness::Clock::time_point at(std::chrono::milliseconds ms) {
    return Freshness::Clock::time_point{} + ms;
}

}  // namespace

TEST_CASE("a percentile is the smallest sample that so many do not exceed", "[cli][load]") {
    Samples samples;
    for (int i = 100; i > 0; --i) samples.add(std::chrono::milliseconds(i));
    CHECK(samples.percentile(50) == 50ms);
    CHECK(samples.percentile(99) == 99ms);
    CHECK(samples.percentile(100) == 100ms);
    CHECK(Samples().percentile(99) == 0ms);
}

TEST_CASE("a counter that fell began anew, and what it counted before stays", "[cli][load]") {
    CounterSums sums;
    sums.observe("ann", "starling_tasks_offered_total 10\n");
    sums.observe("ann", "starling_tasks_offered_total 15\n");
    sums.observe("ann", "starling_tasks_offered_total 2\n");
    sums.observe("bob", "starling_tasks_offered_total 100\n");
    sums.observe("bob", "starling_tasks_offered_total 101\n");
    CHECK(sums.sum("tasks_offered") == 8);
    CHECK(sums.sum("unknown") == 0);
}

TEST_CASE("an award's time is split at the moment when its worker became free", "[cli][load]") {
    AwardTimes times;
    times.add(at(100ms), at(0ms), at(100ms) + 137us);
    times.add(at(100ms), at(11'273ms), at(11'276ms));
    CHECK(times.whole.percentile(50) == 137us);
    CHECK(times.waiting.percentile(50) == 0ms);
    CHECK(times.auction.percentile(50) == 137us);
    CHECK(times.whole.percentile(95) == 11'176ms);
    CHECK(times.waiting.percentile(95) == 11'173ms);
    CHECK(times.auction.percentile(95) == 3ms);
}

TEST_CASE("a write makes one pair with each other node", "[cli][load]") {
    Freshness freshness(3, 1);
    freshness.on_committed(0, 0, all_three, at(5ms));
    freshness.on_seen(0, 1, at(7ms));
    CHECK(freshness.awaited() == 1);
    freshness.on_seen(0, 2, at(9ms));
    CHECK(freshness.samples().size() == 2);
    CHECK(freshness.samples().percentile(100) == 4ms);
}

TEST_CASE("what a node shows before the writer's answer came is no older than nothing",
          "[cli][load]") {
    Freshness freshness(2, 1);
    freshness.on_seen(0, 1, at(4ms));
    freshness.on_committed(0, 0, all_three, at(5ms));
    CHECK(freshness.samples().size() == 1);
    CHECK(freshness.samples().percentile(100) == 0ms);
}

TEST_CASE("a receiver that was not ready, or went away, is excluded once", "[cli][load]") {
    Freshness freshness(3, 1);
    freshness.on_committed(0, 0, 0b011, at(5ms));
    CHECK(freshness.excluded() == 1);
    freshness.on_gone(1);
    freshness.on_seen(0, 1, at(900ms));
    freshness.on_replayed(0, 2);
    CHECK(freshness.excluded() == 2);
    CHECK(freshness.samples().size() == 0);
}

TEST_CASE("a write that was repeated in doubt makes no samples", "[cli][load]") {
    Freshness freshness(3, 1);
    freshness.on_doubt(0);
    freshness.on_committed(0, 0, all_three, at(5ms));
    CHECK(freshness.excluded() == 2);
}
