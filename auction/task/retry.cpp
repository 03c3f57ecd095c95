#include "auction/task/retry.hpp"

#include "base/buggify.hpp"
#include "base/limits.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace starling::auction {
namespace {

unsigned exponent(std::size_t count) {
    return static_cast<unsigned>(std::min<std::size_t>(count, 32));
}

std::size_t count_of(const Attempts& attempts, AttemptEnd end) {
    return static_cast<std::size_t>(std::count_if(attempts.begin(), attempts.end(),
                                                  [&](const Attempt& a) { return a.end == end; }));
}

bool is_loss(AttemptEnd end) {
    return end == AttemptEnd::crashed || end == AttemptEnd::lease_lost || end == AttemptEnd::left ||
           end == AttemptEnd::superseded;
}

// The earlier attempt whose run goes on in this one. Null: there is none, or it is forgotten.
const Attempt* continued_by(const Attempt& attempt, const Attempts& attempts) {
    const auto found = std::find_if(attempts.rbegin(), attempts.rend(), [&](const Attempt& each) {
        return each.epoch < attempt.epoch && each.node == attempt.node && each.run == attempt.run;
    });
    return attempt.run == 0 || found == attempts.rend() ? nullptr : &*found;
}

std::string last_reason(const Attempts& attempts) {
    return attempts.empty() ? std::string() : attempts.back().reason;
}

bool is_failure(const Attempt& attempt) {
    return attempt.end == AttemptEnd::failed || attempt.end == AttemptEnd::run_limit ||
           attempt.retry.is_outage;
}

// Zero: none of them has failed.
std::uint64_t failing_since_ms(const Attempts& attempts) {
    for (const Attempt& attempt : attempts) {
        if (attempt.retry.since_ms != 0) return attempt.retry.since_ms;
        if (is_failure(attempt) && attempt.ended_ms != 0) return attempt.ended_ms;
    }
    return 0;
}

bool has_failed_for(const Attempts& attempts, Duration time) {
    if (time <= Duration{0} || attempts.empty() || !is_failure(attempts.back())) return false;
    const std::uint64_t last_ms = attempts.back().ended_ms;
    const std::uint64_t lasted_ms = last_ms - std::min(last_ms, failing_since_ms(attempts));
    return std::cmp_greater_equal(lasted_ms, count_ms(time));
}

RetryLimits latest_limits(const Attempts& attempts) {
    for (auto each = attempts.rbegin(); each != attempts.rend(); ++each) {
        if (each->retry.is_set()) return {each->retry.attempts, each->retry.retry_for};
    }
    return {};
}

bool has_limit(const Retries& retries) {
    return retries.attempts > 0 || retries.retry_for > Duration{0};
}

RetryLimits limits_for(const Retries& retries) {
    return {has_limit(retries) ? retries.attempts : attempts_default, retries.retry_for};
}

}  // namespace

Retries preferred(const Retries& first, const Retries& second) {
    const bool has_backoff = first.backoff_min > Duration{0} || first.backoff_max > Duration{0};
    const Retries& limit = has_limit(first) ? first : second;
    const Retries& backoff = has_backoff ? first : second;
    return {limit.attempts, limit.retry_for, backoff.backoff_min, backoff.backoff_max};
}

Retries retries_of(const TaskSpec& spec) {
    const bool is_chosen = spec.has_attempts || spec.attempts_max != attempts_default;
    return {is_chosen ? spec.attempts_max : 0U, spec.retry_for, spec.backoff_min, spec.backoff_max};
}

std::optional<std::string> fault_in(const Retries& retries) {
    if (retries.attempts > limits::task_failures)
        return "attempts is " + std::to_string(retries.attempts) + ", but the maximum is 32";
    const auto [least, most] =
        std::minmax({retries.retry_for, retries.backoff_min, retries.backoff_max});
    if (least < Duration{0} || most > limits::task_duration_max)
        return "retry_for and the backoff must be between zero and 366 days";
    if (retries.backoff_max > Duration{0} && retries.backoff_max < retries.backoff_min)
        return "backoff_max is less than backoff_min";
    return std::nullopt;
}

RetryLimits limits_in(const Attempts& attempts, const TaskSpec& spec) {
    const RetryLimits latest = latest_limits(attempts);
    return latest.is_set() ? latest : limits_for(retries_of(spec));
}

void inherit(Attempt& attempt, const Attempts& earlier) {
    attempt.failures_before = static_cast<std::uint32_t>(failures_in(earlier));
    const Attempt* continued = continued_by(attempt, earlier);
    attempt.lost_before = continued != nullptr ? continued->lost_before
                                               : static_cast<std::uint32_t>(lost_in(earlier));
    attempt.retry = latest_limits(earlier);
    if (attempt.retry.is_set()) attempt.retry.since_ms = failing_since_ms(earlier);
}

// Nothing is stored if only the offer's `attempts` applies.
void set_limits(Attempt& failed, const TaskSpec& spec, const Retries& of_worker,
                Duration outage_for) {
    const bool is_outage = outage_for > Duration{0};
    if (!is_outage && !has_limit(of_worker) && spec.retry_for == Duration{0} &&
        !failed.retry.is_set()) {
        return;
    }
    const RetryLimits chosen = limits_for(preferred(retries_of(spec), of_worker));
    const Duration time = chosen.retry_for > Duration{0} ? chosen.retry_for : outage_for;
    failed.retry = {chosen.attempts, time, failed.retry.since_ms, is_outage};
}

Duration bounded_rest(Duration rest, const Attempt& failed, std::size_t tries) {
    constexpr int tries_max = 1000;
    const Duration time = failed.retry.retry_for;
    if (time <= Duration{0} || !is_failure(failed)) return rest;
    return std::clamp(rest, tries < limits::attempts_kept ? Duration{0} : time / tries_max, time);
}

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
        since.front().retry.since_ms = 0;
    }
    return since;
}

// Each attempt knows the counts before it, so attempts that were forgotten still count.
std::size_t failures_in(const Attempts& attempts) {
    std::size_t total = 0;
    for (const Attempt& attempt : attempts) {
        total = std::max<std::size_t>(total, attempt.failures_before);
        if (attempt.end == AttemptEnd::failed || attempt.end == AttemptEnd::run_limit) ++total;
    }
    return total;
}

std::size_t lost_in(const Attempts& attempts) {
    std::size_t total = 0;
    for (const Attempt& attempt : attempts) {
        if (continued_by(attempt, attempts) != nullptr) total = 0;
        total = std::max<std::size_t>(total, attempt.lost_before);
        if (is_loss(attempt.end)) ++total;
    }
    return total;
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

std::optional<std::string> given_up(const Attempts& attempts, const TaskSpec& spec) {
    std::set<NodeId> crashed;
    for (const Attempt& attempt : attempts) {
        if (attempt.end == AttemptEnd::crashed) crashed.insert(attempt.node);
    }
    if (crashed.size() > limits::crashes_tolerated)
        return reason_for(TaskCause::poison, "nodes died while they ran it");
    const RetryLimits most = limits_in(attempts, spec);
    if ((most.attempts > 0 && failures_in(attempts) >= most.attempts) ||
        has_failed_for(attempts, most.retry_for))
        return reason_for(TaskCause::attempts, last_reason(attempts));
    if (lost_in(attempts) >= limits::attempts_lost)
        return reason_for(TaskCause::lost, "too many workers went away");
    return std::nullopt;
}

}  // namespace starling::auction
