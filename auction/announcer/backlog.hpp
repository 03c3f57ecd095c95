// Keeps the waiting tasks that a coordinator has no room for in memory. Their custodians have the
// records, and the coordinator keeps a row with its epoch.
//
//   store ──> stored ──load──> a custodian is asked for the record ──> loaded, or gone
//
// A loaded task takes a new epoch, whose grants show whatever has happened to it meanwhile.
//
// Invariants:
//   I1  A task is loaded when its line has room, at its deadline, when a worker reports on it, or
//       when it has to move to other custodians.
//   I2  Dropping a row loses nothing: the custodians notice that the task has no coordinator.
//   I3  A task that a call waits for is checked at its custodians, in case it has ended there.
//
// Not thread safe.
#pragma once

#include "auction/announcer/queue_checks.hpp"
#include "auction/announcer/waiting_lines.hpp"
#include "auction/announcer/work.hpp"
#include "auction/messages/messages.hpp"
#include "auction/task/members.hpp"
#include "auction/task/task_rows.hpp"
#include "auction/task/time_jump.hpp"
#include "auction/task/timing.hpp"
#include "base/effects.hpp"
#include "base/invariants.hpp"
#include "base/timers.hpp"

#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

namespace starling::auction {

class Backlog {
public:
    // What the coordinator needs besides the record.
    struct Stub {
        WaitingLines::Line line;
        BootTime offered{};
        Intent intent{};
        bool awarded_before = false;
        bool is_coming = false;  // it counts in the window of its line
        bool is_read = false;
        bool is_vouched = false;  // see QueueChecks
    };

    struct Loaded {
        Stub stub;
        Epoch epoch;
        std::optional<BootTime> deadline;
        std::optional<BootTime> homeless_since;
        std::vector<CallId> waits;
    };

    // All arguments outlive it.
    Backlog(const Members& members, const Timing& timing, WaitingLines& lines, QueueChecks& checks)
        : members_(members), timing_(timing), lines_(lines), checks_(checks) {}

    // The task keeps the calls that wait for it.
    void store(const Work& work, const TaskView& view, WaitingLines::Line line);
    // Starts to read the task, which goes before the stored ones of its line.
    void load(const TaskId& task);

    // Returns the task if the answer brings its record. The caller then owns its place in the line.
    [[nodiscard]] std::optional<Loaded> on_answer(const QueryAnswer& message, BootTime now);

    [[nodiscard]] static bool is_own(std::uint64_t request) { return request >= first_request; }

    // Another node has the task now, or it has ended. Does nothing unless `later` is later.
    void on_epoch(const TaskId& task, const Epoch& later);
    void hand_over(const TaskId& task);
    // Returns the calls that wait for it.
    [[nodiscard]] std::vector<CallId> drop(const TaskId& task);

    // REQUIRES: rows().contains(task).
    void vouch(const TaskId& task) { checks_.vouch(stubs_.at(task).is_vouched); }

    [[nodiscard]] std::size_t count_vouched() const;
    // I3. The response shows whether the task has ended or has another coordinator.
    static void ask_state(const NodeId& custodian, const TaskId& task, Effects& out);

    bool wait(const TaskId& task, CallId call);
    void forget(CallId call);
    void forget(CallId call, const TaskId& task);

    // The calls of dropped tasks.
    [[nodiscard]] std::vector<std::pair<CallId, TaskId>> take_handed_over() {
        return std::exchange(handed_over_, {});
    }

    void on_time_jump(const TimeJump& jump);
    // `may_move` says whether the coordinator has room for tasks that need other custodians.
    void on_tick(BootTime now, bool may_move, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    [[nodiscard]] const TaskRows& rows() const { return rows_; }

    // REQUIRES: rows().contains(task).
    [[nodiscard]] const Stub& stub_of(const TaskId& task) const { return stubs_.at(task); }

    // The tasks that are being loaded.
    [[nodiscard]] std::size_t read_count() const { return reads_.size() + unread_.size(); }

    // The stored tasks that count in the window of each line.
    [[nodiscard]] WaitingLines::Counts coming_by_line() const;

    void check(Invariants& invariants) const;

private:
    friend struct Tamper<Backlog>;

    // The ledger numbers its requests below this one, which is also that of the checks of I3.
    static constexpr std::uint64_t first_request = 3ULL << 62U;

    struct Read {
        TaskId task;
        std::size_t asked = 0;
        std::size_t lacking = 0;  // custodians in a row that do not have it
    };

    [[nodiscard]] std::vector<NodeId> custodians_of(const TaskId& task) const;
    void read(const TaskId& task);
    void ask(std::uint64_t request, BootTime now, Effects& out);
    void erase(const TaskId& task);
    void check_awaited(BootTime now, Effects& out);
    void move_homeless(BootTime now, bool may_move);
    void check_reads(Invariants& invariants) const;

    const Members& members_;
    const Timing& timing_;
    WaitingLines& lines_;
    QueueChecks& checks_;
    TaskRows rows_;
    std::map<TaskId, Stub> stubs_;
    std::map<TaskId, std::vector<CallId>> waits_;
    Timers<TaskId> deadlines_;
    std::deque<TaskId> unread_;
    std::map<std::uint64_t, Read> reads_;
    Timers<std::uint64_t> read_timers_;
    std::uint64_t last_request_ = first_request;
    std::map<std::vector<NodeId>, BootTime> homeless_;  // lists without a majority, and since when
    BootTime sweep_at_{};
    BootTime check_at_{};
    TaskId checked_;  // the last task of the previous page
    TaskId moved_;
    std::vector<std::pair<CallId, TaskId>> handed_over_;
};

}  // namespace starling::auction
