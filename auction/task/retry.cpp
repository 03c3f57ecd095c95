#include "auction/task/retry.hpp"

#include "base/buggify.hpp"
#include "base/limits.hpp"

#include <algorithm>
#include <set>

namespace starling::auction {
namespace {

unsigned exponent(std::size_t count) {
    return static_cast<unsigned>(std::min<std::size_t>(count, 32));
}

std::size_t count_of(const Attempts& attempts, AttemptEnd end) {
    return static_cast<std::size_t>(std::count_if(attempts.begin(), attempts.end(),
                                                  [&](const Attempt& a) { return a.end == end; }));
}

// Each attempt knows the count before it, so attempts that were forgotten still count.
std::size_t total_of(const Attempts& attempts, std::uint32_t Attempt::*before,
                     std::initializer_list<AttemptEnd> ends) {
    std::size_t total = 0;
    for (const Attempt& attempt : attempts) {
        total = std::max<std::size_t>(total, attempt.*before);
        if (std::ranges::find(ends, attempt.end) != ends.end()) ++total;
    }
    return total;
}

std::string last_reason(const Attempts& attempts) {
    return attempts.empty() ? std::string() : attempts.back().reason;
}

}  // namespace

Duration rest_after_failure(Rng& rng, const Timing& timing, std::size_t failures,
                            const Backoff& backoff) {
    const Duration least = backoff.min;
    const Duration most =
        backoff.max > Duration{0} ? backoff.max : std::max(timing.retry_cap, least);
    if (least == Duration{0}) {
        return full_jitter(rng, timing.retry_base, most, exponent(failures));
    }
    return least + full_jitter(rng, least, most - least, exponent(failures - 1));
}

Duration rest_after_round(Rng& rng, const Timing& timing, std::size_t rounds) {
    return full_jitter(rng, timing.unsold_base, timing.unsold_cap, exponent(rounds));
}

Duration resend_after(Rng& rng, const Timing& timing, std::size_t repetitions) {
    const Duration wait = doubled(timing.resend_base, repetitions, timing.resend_cap);
    const Duration later = wait + rng.between(Duration{0}, wait / 4);
    return STARLING_BUGGIFY(resend_early) ? wait / 8 : later;
}

Attempts attempts_since(const Attempts& attempts, std::uint32_t life, const Epoch& progress) {
    Attempts since = attempts;
    std::erase_if(since, [&](const Attempt& each) {
        return each.epoch.life() < life || each.epoch < progress;
    });
    if (!since.empty() && since.front().epoch == progress) {
        since.front().failures_before = 0;
        since.front().lost_before = 0;
    }
    return since;
}

std::size_t failures_in(const Attempts& attempts) {
    return total_of(attempts, &Attempt::failures_before,
                    {AttemptEnd::failed, AttemptEnd::run_limit});
}

std::size_t lost_in(const Attempts& attempts) {
    return total_of(
        attempts, &Attempt::lost_before,
        {AttemptEnd::crashed, AttemptEnd::lease_lost, AttemptEnd::left, AttemptEnd::superseded});
}

std::size_t rests_in(const Attempts& attempts) {
    return failures_in(attempts) + count_of(attempts, AttemptEnd::postponed);
}

std::optional<BootTime> rest_left(const Attempts& attempts, Moment now) {
    if (attempts.empty()) return std::nullopt;
    const Attempt& last = attempts.back();
    // The clock of the runner that wrote this may be another one: nobody rests longer than told.
    const std::uint64_t time = std::max(wall_ms(now.wall), last.ended_ms);
    const Duration left = last.rest - std::chrono::milliseconds{time - last.ended_ms};
    if (left <= Duration{0}) return std::nullopt;
    return now.boot_time + left;
}

std::optional<std::string> given_up(const Attempts& attempts, std::size_t failures_max) {
    std::set<NodeId> crashed;
    for (const Attempt& attempt : attempts) {
        if (attempt.end == AttemptEnd::crashed) crashed.insert(attempt.node);
    }
    if (crashed.size() > limits::crashes_tolerated)
        return reason_for(TaskCause::poison, "nodes died while they ran it");
    if (failures_in(attempts) >= failures_max)
        return reason_for(TaskCause::attempts, last_reason(attempts));
    if (lost_in(attempts) >= limits::attempts_lost)
        return reason_for(TaskCause::lost, "too many workers went away");
    return std::nullopt;
}

}  // namespace starling::auction
