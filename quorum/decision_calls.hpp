// Decisions as local programs ask for them, and the watch that closes them in time.
//
//   propose ──> open ── notice to the electors ──> each: news, watch
//   vote ─────> counted or refused
//   watch: k x 200 ms after the deadline, elector k closes; whoever comes later finds it closed
//
// Invariants:
//   I1  What a proposer was promised, or an elector was told, is watched again after a restart
//       (Table::fences), seen or not: there may be no majority to read from.  Its time starts again
//       then.
//   I2  Watching is only for progress: an early, late or repeated close of another changes no
//       result that was given (decision.hpp, I4).
//   I3  At most limits::decisions_watched; past it notices are refused, and calls still work.
//
// Not thread safe.
#pragma once

#include "base/records.hpp"
#include "base/time_jump.hpp"
#include "base/timers.hpp"
#include "quorum/asked.hpp"
#include "quorum/messages.hpp"
#include "quorum/registers.hpp"

#include <map>
#include <optional>
#include <string>

namespace starling::quorum {

enum class NoticeVerdict : std::uint8_t { watched, known, overloaded };

class DecisionCalls {
public:
    DecisionCalls(const Place& place, const RecordSource& records, Moment now);

    // Proposer and electors' order are filled in here.
    void propose(const Caller& caller, Decision decision, Moment now, Effects& out);
    void vote(const Caller& caller, const Vote& vote, Moment now, Effects& out, DecisionState seen);
    // wait: until it is closed, at most to the deadline.
    void show(const Caller& caller, bool wait, Moment now, Effects& out);
    void on_call_ended(CallId call);

    NoticeVerdict on_decision_opened(const DecisionOpened& notice, Moment now, Effects& out);
    void on_finished(const Finished& finished, Moment now, Effects& out);

    void on_tick(Moment now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    // Moves the deadlines after `near`. The others pass soon enough by themselves.
    void on_time_jump(const TimeJump& jump, BootTime near);

    // No watched decision ends later than this.
    [[nodiscard]] BootTime last_end() const { return watched_.empty() ? BootTime{} : last_end_; }

    [[nodiscard]] std::size_t watched() const { return watched_.size(); }

private:
    struct Flow {
        Question question{};
        Caller caller;
        bool wait = false;
        Decision proposed{};
        Finished last{};  // of a show that waits
        // While a proposal copies the closed decision whose name it takes: that decision, with the
        // time that the copy is named after.
        std::optional<Snapshot> superseded{};
    };

    struct Watched {
        BootTime ends{};
        std::uint64_t ends_ms = 0;  // by this node's wall clock
        bool seen_open = false;
        bool kept = false;  // on the disk (I1)
        std::optional<Ticket> asking;
    };

    void start(Flow flow, const std::string& name, Change change, Moment now, Effects& out);
    void refuse(const Flow& flow, Reason reason);
    [[nodiscard]] bool supersedes(const Finished& finished, Flow flow, Moment now, Effects& out);
    void copy_superseded(Flow flow, Moment now, Effects& out);
    void end(Ticket ticket, const Finished& finished);
    void on_opened(const Finished& finished, const Flow& flow, Moment now, Effects& out);
    void on_watched(const std::string& name, const Finished& finished, Moment now, Effects& out);
    void look_at(const std::string& name, Moment now, Effects& out);
    bool watch(const std::string& name, Duration remaining, Moment now);
    void keep(const std::string& name, Duration duration, Effects& out);
    void forget(const std::string& name, Effects& out);
    void note_open(const std::string& name, const Finished& finished, Moment now, Effects& out);
    [[nodiscard]] bool is_awaited(const std::string& name) const;
    void look_again(const std::string& name, Moment now);
    void note_closed(const std::string& name, const Finished& finished, Effects& out);
    void tell_electors(const std::string& name, const Decision& decision, Duration remaining,
                       Effects& out);

    Place place_;
    std::map<Ticket, Flow> flows_;
    std::map<Ticket, std::string> looks_;  // tickets of the watch
    std::map<std::string, Watched> watched_;
    Timers<std::string> watch_timers_;
    BootTime last_end_{};
    Timers<Ticket> show_timers_;
};

}  // namespace starling::quorum
