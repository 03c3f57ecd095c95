// Writes the end of the step log of each local run that was told to stop.
//
//   told to stop ──> open: the worker adds what the run has done ──it reports──> sealed
//   sealed ──all is confirmed, or the voters refuse it──> forgotten
//
// The node does not know why a run has lost its task, so it always tries. Voters take a closing
// write only if the task is cancelled or dead, and no later epoch has written to its log.
//
// Invariants:
//   I1  A log has the changes that its run had added before the stop, in their order.
//   I2  While a log has unconfirmed changes, its run counts as a handler of its task, and of the
//       tasks above it. That lasts at most two leases after the last change.
//
// Not thread safe.
#pragma once

#include "auction/news.hpp"
#include "auction/steps/log_writer.hpp"
#include "auction/task/members.hpp"
#include "auction/task/timing.hpp"
#include "base/effects.hpp"
#include "base/timers.hpp"

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <vector>

namespace starling::auction {

struct ClosingRun {
    Award award;
    Record record;  // without its payload
    std::shared_ptr<const LogEntries> log;
    std::size_t payload_bytes = 0;
    LogWriter writer;
    std::optional<WorkerId> worker;  // nothing: it is sealed
    std::string agent{};
};

class ClosingLogs {
public:
    ClosingLogs(const Members& members, const Timing& timing)
        : members_(members), timing_(timing) {}

    void begin(ClosingRun run);
    // The worker has reported, or is gone.
    void seal(WorkerId worker);
    // Another run of the task begins here.
    void forget(const TaskId& task);

    // Nothing unless the log is open.
    [[nodiscard]] std::optional<RunState> state_of(const Award& award) const;
    // Does nothing unless the log is open.
    void add(const Award& award, std::optional<LogEntry> entry, Spending spent = {});

    [[nodiscard]] std::vector<Award> open_awards() const;
    [[nodiscard]] bool is_writing_under(const TaskId& task) const;  // I2

    // Returns whether the message is a vote on one of these logs.
    bool on_written(const NodeId& from, const LogWritten& message);

    void on_tick(Moment now, Effects& out);

    [[nodiscard]] std::optional<BootTime> next_deadline() const { return timers_.next(); }

private:
    struct Closing {
        ClosingRun run;
        std::optional<BootTime> until{};  // of the attempts to write its changes
    };

    [[nodiscard]] bool is_open(const Award& award) const;

    const Members& members_;
    const Timing& timing_;
    std::map<TaskId, Closing> logs_;
    Timers<TaskId> timers_;
};

}  // namespace starling::auction
