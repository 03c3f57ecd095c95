// When a task is tried again, and when it has had enough.
//
// A task is given up at `attempts` failures, or at its first failure once `retry_for` has passed
// since an earlier one. Both count from the last recorded step.
//
// Pure functions, thread safe.
#pragma once

#include "auction/task/task.hpp"
#include "auction/task/timing.hpp"
#include "base/rng.hpp"
#include <starling/task_state.hpp>

#include <optional>
#include <string>

namespace starling::auction {

// How long a task rests between two attempts, as its offer says; zero: as Timing says.
struct Backoff {
    Duration min{};
    Duration max{};
};

// The limit and the backoff each come from `first` if it sets either of their two fields.
[[nodiscard]] Retries preferred(const Retries& first, const Retries& second);
[[nodiscard]] Retries retries_of(const TaskSpec& spec);
// Says which field is out of range, if any.
[[nodiscard]] std::optional<std::string> fault_in(const Retries& retries);

// The limits of the latest attempt that has some, or else those of the offer.
[[nodiscard]] RetryLimits limits_in(const Attempts& attempts, const TaskSpec& spec);
// Gives a new attempt the counts and the limits of the earlier ones that count. Set its `run`
// first if it continues one.
void inherit(Attempt& attempt, const Attempts& earlier);
// Stores the limits that apply to a failure. `outage_for` is that of Fault.
void set_limits(Attempt& failed, const TaskSpec& spec, const Retries& of_worker,
                Duration outage_for);
// No rest outlasts `retry_for`, and a task that keeps failing is tried at most about 1,000 times.
[[nodiscard]] Duration bounded_rest(Duration rest, const Attempt& failed, std::size_t tries);

// How long a task rests after its n-th failure (n from 1): full jitter below min(cap, base * 2^n),
// so that tasks that failed together do not come back together.  Never less than backoff.min.
[[nodiscard]] Duration rest_after_failure(Rng& rng, const Timing& timing, std::size_t failures,
                                          const Backoff& backoff = {});

// How long after the n-th round that nobody won.
[[nodiscard]] Duration rest_after_round(Rng& rng, const Timing& timing, std::size_t rounds);

// The n-th repetition of a message that was not answered.
[[nodiscard]] Duration resend_after(Rng& rng, const Timing& timing, std::size_t repetitions);

// Those of this life of the task, and later ones: what failed before counts no more. Nor does
// what failed before `progress`, the last epoch under which a step was recorded.
[[nodiscard]] Attempts attempts_since(const Attempts& attempts, std::uint32_t life,
                                      const Epoch& progress = {});

// Attempts that ended by the worker's fault: it failed, or ran too long.
[[nodiscard]] std::size_t failures_in(const Attempts& attempts);

// Attempts that ended because the worker or its node vanished. A clean stop is not one of them.
// A run that goes on under a later epoch was not lost, and neither were those that stood in for it.
[[nodiscard]] std::size_t lost_in(const Attempts& attempts);

// Attempts after which it rested: the failures, and the ones that were put off.
[[nodiscard]] std::size_t rests_in(const Attempts& attempts);

// Until when a task that another runner let rest goes on resting; nothing: it need not.
[[nodiscard]] std::optional<BootTime> rest_left(const Attempts& attempts, Moment now);

// Why the task must not be tried again; nothing when it may.  A task during which three different
// nodes crashed is poison, whatever its attempts.
[[nodiscard]] std::optional<std::string> given_up(const Attempts& attempts, const TaskSpec& spec);

// The stored reason of a task that is given up, which task_cause() reads.
[[nodiscard]] inline std::string reason_for(TaskCause cause, const std::string& text) {
    return std::string(name_of(cause)) + ": " + text;
}

}  // namespace starling::auction
