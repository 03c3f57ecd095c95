// The recent attempts of one worker, and its circuit breaker.
//
//   closed ─five different tasks fail in a row─> open ─5 s, doubling to 2 min─> half open
//      ^                                           ^──────── a failure ────────────┤
//      └──────────────────────────── an accepted result ───────────────────────────┘
//
// Invariants:
//   I1  Reliability is the accepted share of the last 50 attempts within an hour, or 1 without any.
//   I2  A failure while the breaker is open does not extend the pause.
//   I3  The first task that starts while the breaker is half open is its trial. The breaker admits
//       no other task until the trial has ended.
//
// Not thread safe.
#pragma once

#include "auction/bidding/bids.hpp"
#include "base/moment.hpp"

#include <deque>
#include <optional>
#include <set>

namespace starling::auction {

class TrackRecord {
public:
    void on_started(const TaskId& task, BootTime now);
    // A trial that ends as neither accepted nor failed makes room for another one.
    void on_ended(const TaskId& task);

    // Both return true if the breaker closed or opened.
    bool on_accepted(BootTime now);
    bool on_failed(const TaskId& task, BootTime now);

    [[nodiscard]] std::int64_t reliability(BootTime now) const;  // in millionths
    [[nodiscard]] Breaker breaker(BootTime now) const;
    // The state that applies to a new task: open while a trial runs (I3).
    [[nodiscard]] Breaker admission(BootTime now) const;

    [[nodiscard]] bool is_closed() const { return pause_ == Duration{0}; }

    [[nodiscard]] Duration pause() const { return pause_; }

private:
    struct Ended {
        BootTime at;
        bool accepted = false;
    };

    void add(Ended ended);

    std::deque<Ended> recent_;
    std::set<TaskId> failed_in_a_row_;
    Duration pause_{};  // zero: the breaker is closed
    BootTime open_until_{};
    std::optional<TaskId> trial_;
};

}  // namespace starling::auction
