// Amounts that add up and fade: the CRDT behind marks (starling/mark.hpp).
//
//   writer ──topped_up()──> its own Deposit ──replication──> FadingSum::merge ──> strength_at(now)
//
// All arithmetic uses integers, so every machine computes the same strength for the same time.
//
// Invariants:
//   I1  merge() is commutative, associative and idempotent.
//   I2  The size of a deposit never grows with time. It keeps its amount until its own time, so a
//       writer whose clock is ahead cannot amplify it.
//   I3  A deposit counts as zero from faded_at() on, so removing it then changes no sum.
//
// Values and pure functions: thread safe to read.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>

namespace starling::crdt {

inline constexpr std::int64_t fading_one = 1'000'000'000;  // amounts are billionths
inline constexpr std::int64_t fading_min = 1'000;          // a smaller sum has faded
inline constexpr std::int64_t fading_max = 9'000'000'000 * fading_one;
inline constexpr std::uint64_t fading_time_max = 1ULL << 48U;  // of times and half-lives, in ms

// The amount after `elapsed_ms`, rounded to the nearest unit.
// REQUIRES: the size of `amount` is at most fading_max, and half_life_ms > 0.
[[nodiscard]] std::int64_t decayed(std::int64_t amount, std::uint64_t elapsed_ms,
                                   std::uint64_t half_life_ms);

// All that one writer has added with one half-life, as it was at `time_ms`.
struct Deposit {
    std::int64_t amount = 0;
    std::uint64_t time_ms = 0;
    std::uint64_t half_life_ms = 1;

    // Whether the members are in range, which the other functions require.
    [[nodiscard]] bool is_valid() const;

    [[nodiscard]] std::int64_t strength_at(std::uint64_t now_ms) const;

    // The end of the first whole half-life after which nothing of the deposit is left.
    [[nodiscard]] std::uint64_t faded_at() const;

    // Returns the decayed amount at `now_ms` plus `more`, or nothing if that exceeds fading_max.
    [[nodiscard]] std::optional<Deposit> topped_up(std::int64_t more, std::uint64_t now_ms) const;

    friend auto operator<=>(const Deposit&, const Deposit&) = default;
};

// The latest deposit of each writer.
class FadingSum {
public:
    // Each deposit of a writer has a higher version than the one that it replaces.
    void merge(std::uint64_t writer, std::uint64_t version, const Deposit& deposit);
    void merge(const FadingSum& other);

    // It is zero if the sum has faded, and its size is capped at fading_max.
    [[nodiscard]] std::int64_t strength_at(std::uint64_t now_ms) const;

    friend bool operator==(const FadingSum&, const FadingSum&) = default;

private:
    struct Latest {
        std::uint64_t version = 0;
        Deposit deposit;

        friend auto operator<=>(const Latest&, const Latest&) = default;
    };

    std::map<std::uint64_t, Latest> deposits_;
};

}  // namespace starling::crdt
