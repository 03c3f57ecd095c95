// The laws of fading amounts, on seeded random inputs.
#include "crdt/fading.hpp"

#include "base/rng.hpp"

#include <catch2/catch.hpp>

#include <cmath>
#include <cstdlib>
#include <vector>

namespace starling::crdt::fading_test {
namespace {

constexpr std::uint64_t seeds = 500;

// Sizes are spread over all orders of magnitude.
std::uint64_t any_size(Rng& rng, std::uint64_t bits) {
    return 1 + rng.below(1ULL << rng.below(bits + 1));
}

Deposit any_deposit(Rng& rng) {
    const auto size = static_cast<std::int64_t>(any_size(rng, 62));
    return {rng.chance(1, 3) ? -size : size, any_size(rng, 41), any_size(rng, 31)};
}

// Few writers and versions, so that two sums often meet in both.
FadingSum any_sum(Rng& rng) {
    FadingSum sum;
    for (std::uint64_t count = rng.below(6); count > 0; --count) {
        const std::uint64_t writer = rng.below(4);
        const std::uint64_t version = rng.below(3);
        sum.merge(writer, version, any_deposit(rng));
    }
    return sum;
}

FadingSum joined(FadingSum left, const FadingSum& right) {
    left.merge(right);
    return left;
}

TEST_CASE("merging fading sums is commutative, associative and idempotent", "[crdt][fading]") {
    for (std::uint64_t seed = 0; seed < seeds; ++seed) {
        Rng rng(seed);
        const FadingSum a = any_sum(rng);
        const FadingSum b = any_sum(rng);
        const FadingSum c = any_sum(rng);
        INFO("seed " << seed);
        REQUIRE(joined(a, b) == joined(b, a));
        REQUIRE(joined(joined(a, b), c) == joined(a, joined(b, c)));
        REQUIRE(joined(joined(a, b), b) == joined(a, b));
        REQUIRE(joined(a, a) == a);
    }
}

TEST_CASE("decay follows exp2 and never grows with time", "[crdt][fading]") {
    for (std::uint64_t seed = 0; seed < 10 * seeds; ++seed) {
        Rng rng(seed);
        const auto [amount, time, half_life] = any_deposit(rng);
        const std::uint64_t elapsed = rng.below(70 * half_life);
        const std::int64_t left = decayed(amount, elapsed, half_life);
        const double halvings = static_cast<double>(elapsed) / static_cast<double>(half_life);
        const double exact = static_cast<double>(amount) * std::exp2(-halvings);
        INFO("seed " << seed);
        REQUIRE(std::abs(static_cast<double>(left) - exact) <= 0.5 + std::abs(exact) * 1e-13);
        REQUIRE(std::abs(decayed(amount, elapsed + 1, half_life)) <= std::abs(left));
        REQUIRE(decayed(-amount, elapsed, half_life) == -left);
    }
    CHECK(decayed(fading_max, 0, 7) == fading_max);
    CHECK(decayed(fading_max, 21, 7) == fading_max / 8);
    CHECK(decayed(fading_one, 1, 2) == 707'106'781);
    CHECK(decayed(fading_max, UINT64_MAX, 1) == 0);
}

TEST_CASE("a deposit counts as zero from its faded time on", "[crdt][fading]") {
    for (std::uint64_t seed = 0; seed < seeds; ++seed) {
        Rng rng(seed);
        const Deposit deposit = any_deposit(rng);
        INFO("seed " << seed);
        REQUIRE(deposit.strength_at(deposit.faded_at() + rng.below(3)) == 0);
        if (deposit.amount == 0) continue;
        REQUIRE(deposit.strength_at(deposit.faded_at() - deposit.half_life_ms) != 0);
        REQUIRE(deposit.strength_at(rng.below(deposit.time_ms)) == deposit.amount);
    }
}

TEST_CASE("deposits that arrive in any order sum to the decayed marks", "[crdt][fading]") {
    struct Sent {
        std::uint64_t writer = 0;
        std::uint64_t version = 0;
        Deposit deposit;
    };

    constexpr std::uint64_t end_ms = 10'000;
    for (std::uint64_t seed = 0; seed < seeds; ++seed) {
        Rng rng(seed);
        std::vector<Deposit> own{{0, 0, 1000}, {0, 0, 1000}, {0, 0, 60'000}};
        std::vector<Sent> sent;
        double exact = 0;
        for (std::uint64_t now = 0; now < end_ms; now += rng.below(400)) {
            const std::uint64_t writer = rng.below(own.size());
            const auto amount = static_cast<std::int64_t>(rng.below(10)) - 2;
            own[writer] = own[writer].topped_up(amount * fading_one, now).value();
            sent.insert(sent.end(), 1 + rng.below(2), Sent{writer, sent.size(), own[writer]});
            const auto half_life = static_cast<double>(own[writer].half_life_ms);
            exact += static_cast<double>(amount) *
                     std::exp2(-static_cast<double>(end_ms - now) / half_life);
        }
        rng.shuffle(std::span(sent));
        FadingSum sum;
        for (const Sent& each : sent) sum.merge(each.writer, each.version, each.deposit);
        INFO("seed " << seed);
        REQUIRE(static_cast<double>(sum.strength_at(end_ms)) / 1e9 == Approx(exact).margin(1e-5));
    }
}

TEST_CASE("a deposit refuses to overflow, and a sum of deposits is capped", "[crdt][fading]") {
    const Deposit full{fading_max, 5, 10};
    CHECK_FALSE(full.topped_up(1, 5));
    CHECK_FALSE(Deposit{-fading_max, 5, 10}.topped_up(-1, 5));
    CHECK(full.topped_up(fading_max / 2, 15) == Deposit{fading_max, 15, 10});
    FadingSum sum;
    for (std::uint64_t writer = 0; writer < 4; ++writer) sum.merge(writer, 1, full);
    CHECK(sum.strength_at(5) == fading_max);
    CHECK_FALSE(Deposit{INT64_MIN, 0, 1}.is_valid());
    CHECK_FALSE(Deposit{1, 0, 0}.is_valid());
}

}  // namespace
}  // namespace starling::crdt::fading_test
