// Clients that offer tasks, a worker beside every node that does them, and what must come of it.
//
//      offer (wait) ──> acknowledged ──> finished          serve ──> assignment ──> finish
//        └── error, or the node died before it acknowledged: offered again, with the same key;
//            and a part of them is offered twice in any case, anywhere.  One in four has no key,
//            and is offered once
//      cancel, one task in eight, anywhere, soon after it was acknowledged
//      progress, half of the executions, somewhere before their end
//
// Invariants:
//   acked_tasks_end      every acknowledged task is done in the end, as two nodes tell when asked;
//                        or a dead letter, if its workers failed attempts_max times, given up
//                        behind a disk that stood still among them, and attempts that were over
//                        before a worker was told of them; or three nodes were given it and none
//                        came back with a result, including nodes that took it and crashed before
//                        they told their worker; or cancelled, if somebody asked for that.
//                        Nothing is asked of one that a single disk held, and that disk was lost
//   tasks_end_one_way    of done, dead and cancelled nobody calls a task another than others do
//   cancelled_is_final   of a task that was cancelled, as its canceller was told, nobody is told a
//                        result, and no worker that its result counts
//   one_result_counts    whoever is told a task's result is told the same one, and so is the
//                        worker who is told that its result counts, unless its own node lied.
//                        Of a task that moved to other custodians, which none with a key does,
//                        this and the two before are not asked
//   results_were_made    that result was made by an execution of this task
//   poison_is_contained  a task that kills whoever runs it killed nodes_lost_max processes at most
//                        for each time that it was offered
//   stopped_never_count  who reports progress and hears that the attempt counts no more is not told
//                        later that its result does
//
// Not thread safe.
#pragma once

#include "node/calls/work.hpp"
#include "sim/checks/task_check.hpp"
#include "sim/clients/paced_load.hpp"
#include "sim/clients/workers.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::sim {

class TaskLoad final : public PacedLoad {
public:
    // As many as crashed nodes make a task poison.
    static constexpr std::uint32_t nodes_lost_max = 3;

    // Workers do wrong until `healed_at`.
    TaskLoad(const LoadSetup& setup, Findings& findings, const Workers& workers = {},
             Duration healed_at = {});

    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;
    void on_crash(std::uint32_t host) override;
    void conclude(Duration now) override;

    // Who knows which tasks moved to other custodians.
    void compare_with(const TaskCheck& moves) { moves_ = &moves; }

    [[nodiscard]] std::uint64_t executions() const { return executions_made_; }

    struct End {
        TaskState state{};
        std::optional<Duration> at;  // when a client first heard of it
    };

    // Of every task of whose end all who were asked say the same.
    [[nodiscard]] std::map<TaskId, End> ends() const;

private:
    enum class Conduct : std::uint8_t { honest, fails, silent, late, twice, poison };

    struct Task {
        std::string name;  // its payload, and its key
        bool has_key = true;
        std::optional<TaskId> id;         // once acknowledged
        std::set<Bytes> made;             // by executions
        std::set<Bytes> told;             // as the result, to those who ask
        std::set<Bytes> counted;          // as their workers were told
        std::optional<Duration> over_at;  // when a client first heard of its end
        std::uint32_t shown_done = 0;     // of the two nodes asked in the end
        std::uint32_t shown_dead = 0;
        std::uint32_t shown_cancelled = 0;
        bool is_asked = false;
        std::string answers;            // of these nodes, for people
        bool may_be_cancelled = false;  // somebody asked for it
        bool is_cancelled = false;      // and was told so
        bool poison = false;
        std::uint32_t failures = 0;      // of its workers, one way or another
        std::uint32_t overtaken = 0;     // results in time for a worker that was given it too late
        std::uint32_t killed = 0;        // processes that it took down
        std::uint32_t offered = 0;       // each time may try its dead letter again
        std::set<std::uint32_t> given;   // hosts that it was assigned to
        std::vector<std::string> tried;  // the attempts that workers were told of
        std::uint32_t untold = 0;        // attempts over by their run limit of which none was told
        std::vector<std::string> stopped;  // attempts that progress was reported of in vain
    };

    // An assignment that a worker has under way.
    struct Execution {
        std::uint32_t host = 0;
        CallId serving;  // void when the worker's node died meanwhile
        Assignment assignment;
        Conduct conduct{};
    };

    struct Report {
        std::size_t task = 0;
        std::string epoch;
        Bytes result;          // empty: of progress
        bool in_time = false;  // as its worker saw it
    };

    void work(Duration now, Clients& clients) override;
    void survey(Duration now, Clients& clients) override;
    [[nodiscard]] std::optional<Duration> next_timer() const override;

    void take_task(Duration now, Clients& clients);
    void offer(std::size_t task, Duration now, Clients& clients);
    void offer_again(Duration at, std::size_t task);
    void serve_everywhere(Clients& clients);
    void finish_due(Duration now, Clients& clients);
    void report_progress(Duration now, Clients& clients);
    void finish(const Execution& execution, Clients& clients);
    void on_reported(const Report& report, ByteView body, Duration now);
    void fail(const Execution& execution, Clients& clients);
    [[nodiscard]] Conduct conduct_of(std::size_t task, std::uint64_t attempt, Duration now) const;
    void conclude(const Task& task, Duration now);
    void check_one_end(const Task& task, Duration now);
    [[nodiscard]] static bool has_one_result(const Task& task);
    static void on_dead(Task& task, const TaskInfo& info);
    void cancel(std::size_t task, Clients& clients);
    void on_shown(Task& task, const TaskInfo& info);
    void check_cancelled(const Task& task, Duration now);
    void ask_ledger(Clients& clients, bool only_done);
    void on_offer_answer(std::map<CallKey, std::size_t>::iterator offer, ByteView body, bool last,
                         Duration now);
    void on_assignment(std::uint32_t host, CallId serving, ByteView body, Duration now);

    Workers workers_;
    Duration healed_at_;
    const TaskCheck* moves_ = nullptr;
    std::vector<Task> tasks_;
    std::map<std::string, std::size_t> by_name_;
    std::map<CallKey, std::size_t> offers_;
    std::multimap<Duration, std::size_t> again_;     // when to offer which task again
    std::multimap<Duration, std::size_t> twice_;     // when to offer which one once more
    std::multimap<Duration, std::size_t> unwanted_;  // when to cancel which
    std::map<CallKey, std::size_t> cancels_;
    std::map<std::uint32_t, CallId> serving_;     // host -> its worker's call
    std::multimap<Duration, Execution> running_;  // by the end of the execution
    std::map<CallKey, std::size_t> questions_;
    std::multimap<Duration, Execution> halfway_;  // by when to report progress
    std::map<CallKey, Report> reports_;           // that wait for a word
    Duration next_round_;                         // of looking after workers
    std::optional<Duration> asks_done_;           // the ledger, for tasks whose result a client has
    std::uint64_t executions_made_ = 0;
    std::uint64_t offers_made_ = 0;
};

}  // namespace starling::sim
