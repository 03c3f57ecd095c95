// The slots of the serve calls at this node, and the task that each slot runs.
//
//   add_server ─> free ─occupy─> busy ─release─> free
//                                  └─lend─> its serve call has one more slot, until end_loan
//
// Invariants:
//   I1  A slot has at most one task, and a serve call has `slots` slots of its own.
//   I2  While a task waits for tasks that it offered, its serve call has exactly one slot more.
//       Without that slot, tasks of one skill could wait for each other for ever.
//   I3  The auctions learn of a removed slot, or an ended loan, at the next report_removed().
//   I4  A slot that becomes free takes no task while its serve call has a slot too many.
//   I5  A run that only awaits the voters has a loan too, so that tasks without a quorum still get
//       a slot in a partition.
//
// Not thread safe.
#pragma once

#include "auction/interfaces/workers.hpp"
#include "base/timers.hpp"
#include "node/calls/work.hpp"
#include "node/kit/turn.hpp"
#include "node/services/tasks/task_steps.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace starling::node {

class WorkerSlots {
public:
    using Slot = auction::WorkerId;

    explicit WorkerSlots(auction::Workers& workers) : workers_(workers) {}

    // Returns false, and keeps nothing of the call, if the auctions refuse its skills or slots.
    [[nodiscard]] bool add_server(CallId call, const WorkerOptions& options,
                                  auction::Profile profile, const Turn& turn);
    void remove_server(CallId call);
    void report_removed(const Turn& turn);

    [[nodiscard]] bool is_serving(CallId call) const { return servers_.contains(call); }

    // REQUIRES: is_serving(call).
    [[nodiscard]] const auction::Retries& retries_of(CallId call) const {
        return servers_.at(call).retries;
    }

    [[nodiscard]] std::optional<CallId> server_of(Slot slot) const;
    // The serve call that runs this award, or any attempt of this task.
    [[nodiscard]] std::optional<CallId> server_of(const auction::Award& award) const;
    [[nodiscard]] std::optional<CallId> server_of(const TaskId& task) const;

    // The matching workers get no more tasks. Returns false if there are none.
    bool drain_session(const WorkersDrainAsk& ask, Moment now);
    // The worker that runs this award gets no more tasks.
    void drain_worker_of(const auction::Award& award, Moment now);

    // Returns the attempt, whose step is `own`. REQUIRES: server_of(slot).
    const AttemptStep& occupy(Slot slot, const auction::Award& award, const std::string& skill,
                              std::optional<BootTime> deadline, const Cause& own);
    [[nodiscard]] bool runs(Slot slot, const auction::Award& award) const;
    // Null if no slot runs this award.
    [[nodiscard]] const AttemptStep* attempt_of(const auction::Award& award) const;
    // Empty if the task has no deadline, or does not run here.
    [[nodiscard]] std::optional<BootTime> deadline_of(const TaskId& task) const;
    // Null if no slot runs this award.
    [[nodiscard]] const std::string* skill_of(const auction::Award& award) const;
    // The handler of this award has got its task. REQUIRES: server_of(award).
    void start_timing(const auction::Award& award, BootTime now);
    // Returns that time, at most once for each run.
    std::optional<BootTime> end_timing(const auction::Award& award);
    // Call when the handler has ended. The result says whether its slot takes another task.
    [[nodiscard]] auction::Afterwards release(const auction::Award& award);

    // Lends the task's slot until end_loan(wait). Returns false if the task does not run here.
    [[nodiscard]] bool lend(CallId wait, const TaskId& task, const Turn& turn);
    void end_loan(CallId wait);

    // I5. The slot is lent until the first reclaim(), which returns whether the handler may go on.
    // REQUIRES: server_of(award).
    void yield(const auction::Award& award, const Turn& turn);
    [[nodiscard]] bool reclaim(const auction::Award& award);
    // The handler has ended. Its slot is lent if the report is not accepted soon.
    void await_report(const auction::Award& award, BootTime now);
    void yield_reporting(const Turn& turn);

    [[nodiscard]] std::optional<BootTime> next_deadline() const { return reporting_.next(); }

private:
    enum class Yield : std::uint8_t { none, lent, reclaiming };

    struct Server {
        std::vector<std::string> skills;
        std::string session;
        auction::SlotOwner owner;
        std::uint32_t slots = 0;
        auction::Retries retries{};
    };

    struct Busy {
        auction::Award award;
        std::string skill;
        std::optional<BootTime> deadline{};
        AttemptStep attempt{};
        std::optional<Slot> lent{};
        std::set<CallId> waits{};  // the SlotLendAsks of this task
        Yield yield = Yield::none;
        std::optional<BootTime> started{};

        [[nodiscard]] bool lends() const { return !waits.empty() || yield == Yield::lent; }
    };

    [[nodiscard]] std::optional<Slot> add_slot(CallId server, const Turn& turn);
    void begin_loan(Slot lender, const Turn& turn);
    void take_back(Slot lent);
    [[nodiscard]] bool replaces_returning(Slot freed);
    [[nodiscard]] std::map<Slot, Busy>::const_iterator slot_of(const auction::Award& award) const;

    auction::Workers& workers_;
    std::map<CallId, Server> servers_;
    std::map<Slot, CallId> slots_;
    std::map<Slot, Busy> busy_;
    std::map<CallId, Slot> lenders_;  // by SlotLendAsk: the slot of the task that waits
    std::set<Slot> returning_;        // lent slots that go when their task ends
    std::vector<Slot> gone_;
    std::set<Slot> resumed_;  // their loans have ended since the last report_removed()
    Timers<Slot> reporting_;
    std::uint64_t last_slot_ = 0;
};

}  // namespace starling::node
