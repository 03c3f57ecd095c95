// The rate of one lane: its recent starts, and the starts that the gatekeeper has booked.
//
// A successor cannot see its predecessor's memory. It waits permit_memory, which outlasts a short
// period. For a longer period, the gatekeeper books starts in its record before it grants them, an
// eighth of the rate at a time, and a successor counts all booked starts as used.
//
// Invariants:
//   I1  A start is logged at a time that is not before it happened.
//   I2  With a long period, each granted start is covered by a stored booking that is not earlier.
//
// Not thread safe.
#pragma once

#include "node/policy/skill_limits.hpp"
#include "node/services/gates/permit_frames.hpp"

#include <cstdint>
#include <map>
#include <optional>

namespace starling::node {

// Numbers of starts by time.
class StartLog {
public:
    void add(BootTime at, std::uint64_t count);
    void remove(BootTime at, std::uint64_t count);
    void forget_through(BootTime time);

    [[nodiscard]] std::uint64_t total() const { return total_; }

    [[nodiscard]] const std::map<BootTime, std::uint64_t>& by_time() const { return counts_; }

private:
    std::map<BootTime, std::uint64_t> counts_;
    std::uint64_t total_ = 0;
};

// Each change of the bookings has a number. Those up to `stored` are in the record.
struct BookingNumbers {
    std::uint64_t latest = 0;
    std::uint64_t stored = 0;
};

class StartBudget {
public:
    // How far ahead of its making the time of a booking can be.
    [[nodiscard]] static Duration booking_horizon(const SkillLimits& rules);

    // Forgets what has left the window.
    void advance(const SkillLimits& rules, BootTime now);

    void on_started(BootTime now) { started_.add(now, 1); }

    // Takes over a booking of a predecessor.
    void inherit(BootTime at, std::uint64_t count);

    // Uses up one booked start. If it returns false, try again when `numbers.latest` is stored.
    [[nodiscard]] bool spend(const SkillLimits& rules, BookingNumbers& numbers, BootTime now);

    [[nodiscard]] std::uint64_t used() const { return started_.total(); }

    [[nodiscard]] const StartLog& booked() const { return booked_; }

    // When the next start leaves the window, and when all starts and bookings have.
    [[nodiscard]] std::optional<BootTime> next_free(const SkillLimits& rules) const;
    [[nodiscard]] std::optional<BootTime> all_free(const SkillLimits& rules) const;

private:
    StartLog started_;
    StartLog booked_;
    std::uint64_t credit_ = 0;  // booked starts that may still be granted
    BootTime credit_until_{};
    std::uint64_t credit_number_ = 0;
};

}  // namespace starling::node
