// Keeps the records of tasks: the acceptor of one single-decree Paxos per task, whose ballots are
// the epochs (Lamport, "Paxos Made Simple", 2001).
//
//   record ──> kept ──store_result──> holds an outcome ──finished──> final ──> forgotten
//               │   grant: the highest epoch rises                   see retention/retention.hpp
//               └─ runner gone, or it forgot the task: custodian k adopts after k steps, jitter
//
// Invariants:
//   I1  The highest epoch of a task never falls; only at or above it is granted or stored.
//   I2  Every grant shows the outcome held: the runner stores that again, not another one.
//   I3  Under one epoch at most one outcome is held; a final outcome never changes.
//   I4  What is answered is persisted in the same turn ("durable before visible").
//   I5  An unfinished task is either watched or being adopted. It has a timer, unless its runner
//       has vouched for it under a version of its queue that is watched instead (queue_watch.hpp).
//   I6  A key is taken on record once: whoever offers it again is shown the record there is.  Of a
//       record that others were told of something stays: it may be replaced, not forgotten.  Only
//       a later life of the task takes the place of its dead letter.
//   I7  Whose result it takes straight from a winner: of an epoch whose award it was told, that
//       node's alone.  Of the highest epoch it cannot know: the award follows the grant, and only
//       the runner knows to whom.  The first member that reports under it is believed, as long as
//       the runner does not say otherwise: outsiders cannot, a member that lies can.
//   I8  The long part of a task that ended, its result or a dead letter's payload, lies on the disk
//       alone.  A question that needs it waits until it is read: however late, it is answered.
//   I9  One that may have forgotten what it granted takes nothing on record that somebody may have
//       put to it before, unless all custodians have to agree.  For keys see copying.hpp.
//  I10  A result in pieces is stored once all of them are here; one that a majority has accepted is
//       final at once, and its pieces follow.
//  I11  The head of a step log is stored only with all of its segments, and only in place of a
//       lesser one. It counts as a vote only at or above the highest epoch, or as a closing write
//       in the life that has ended (steps/closing_logs.hpp).
//  I12  A suspended task has no runner to watch. After a second without use it is only on the disk,
//       and every message about it waits until it has been read back.
//       The same happens to a task that waits for a worker, once many are in memory.
//  I13  An ended subtask outlasts its retention while a requeue of its parent may need it.
//  I14  Of the done and cancelled tasks only the newest are in memory. Every message about an
//       archived one waits until it has been read back.
//
// Not thread safe.
#pragma once

#include "auction/counters.hpp"
#include "auction/custodian/alarms.hpp"
#include "auction/custodian/custody.hpp"
#include "auction/custodian/dormant_comparison.hpp"
#include "auction/custodian/dormant_tasks.hpp"
#include "auction/custodian/queue_watch.hpp"
#include "auction/custodian/subtask_index.hpp"
#include "auction/custodian/tombstones.hpp"
#include "auction/messages/messages.hpp"
#include "auction/messages/seat_messages.hpp"
#include "auction/messages/verdict.hpp"
#include "auction/results/late_answers.hpp"
#include "auction/results/long_results.hpp"
#include "auction/retention/dead_letter_order.hpp"
#include "auction/retention/finished_tasks.hpp"
#include "auction/retention/kept_payloads.hpp"
#include "auction/retention/retention.hpp"
#include "auction/retention/task_archive.hpp"
#include "auction/steps/log_reads.hpp"
#include "auction/task/members.hpp"
#include "auction/task/subtasks.hpp"
#include "auction/task/time_jump.hpp"
#include "auction/task/timing.hpp"
#include "base/effects.hpp"
#include "base/invariants.hpp"
#include "base/records.hpp"
#include "base/rng.hpp"
#include "base/timers.hpp"

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

namespace starling::auction {

// From its two records in Table::tasks, without its deadline. Nothing: they are malformed.
[[nodiscard]] std::optional<Custody> custody_from(ByteView record, ByteView state);

struct SalvagedTask;

// The parts in which a node keeps what is too long for the records of its tasks.
struct TaskBulk {
    LongResults& long_results;
    LogReads& log_reads;
};

// Reports how much room the ended tasks take at a custodian.
struct FinishedUse {
    const Retention& tasks;
    std::uint64_t result_bytes = 0;
    std::uint64_t step_bytes = 0;
    Evictions evicted;
};

class Custodian {
public:
    Custodian(const Members& members, const Timing& timing, Counters& counters, TaskBulk bulk,
              std::uint64_t seed);

    // Reads its tables back.
    void load(const RecordSource& records, Moment now);

    Verdict on_record(const NodeId& from, const RecordTask& message, Moment now, Effects& out);
    Verdict on_grant(const NodeId& from, const Grant& message, Moment now, Effects& out);
    Verdict on_store(const NodeId& from, const StoreResult& message, Moment now, Effects& out);
    // From a winner whose runner is silent or does not know the task.
    Verdict on_inform(const NodeId& from, const Inform& message, Moment now, Effects& out);
    // From a winner whose runner does not know the task: has it ended?
    Verdict on_renew(const NodeId& from, const Renew& message, Effects& out) const;
    Verdict on_duty(const NodeId& from, const Duty& duty, Moment now, Effects& out);
    // The runner vouches for the task under this version of its queue.
    Verdict on_waiting(const NodeId& from, const Duty& duty, std::uint64_t version, Moment now,
                       Effects& out);
    void on_queue_outdated(const NodeId& runner, std::uint64_t version, BootTime now);
    // Whether the task has ended here, or is here under another epoch.
    [[nodiscard]] bool differs_from(const Duty& duty) const;
    Verdict on_withdraw(const NodeId& from, const Cancel& message, Effects& out);

    // Somebody came, went or restarted: which runners are gone has changed.
    void on_members_changed(BootTime now);
    // A custodian of an earlier generation is back: it learns how the task ended.
    void on_back(const NodeId& node, Effects& out);
    void tell_moved(const TaskId& task, const NodeId& node, Effects& out);
    // The task lives elsewhere now, as one of its new custodians said.
    void on_moved(const Record& record, BootTime now, Effects& out);

    // ---- tasks with a key (custodian_copies.cpp)
    // Whether the task must come from another voter before this record can be answered.
    [[nodiscard]] bool must_copy(const RecordTask& message) const;
    Verdict on_wanted(const NodeId& from, const TasksWanted& message, BootTime now, Effects& out);
    Verdict on_ended(const NodeId& from, const TasksEnded& message, BootTime now, Effects& out);
    // Merges a copy.  Returns false while its result, its steps or a dormant task must be read.
    bool take_copy(const NodeId& from, const TaskCopy& copy, Moment now, Effects& out);
    void take_tombstone(const Tombstone& tombstone, BootTime now, Effects& out);
    // Returns how many it erased.
    std::size_t erase_keyed(Effects& out);
    void on_seats();

    // While copies arrive, no finished task is dropped for their number.
    void keep_all_finished(bool keeps) { retention_.keep_all(keeps); }

    void sort_finished();

    // ---- step logs (custodian_steps.cpp)
    [[nodiscard]] bool must_copy(const LogWrite& message) const;
    Verdict on_log_write(const NodeId& from, const LogWrite& message, Moment now, Effects& out);
    void answer_write(const NodeId& to, const LogWrite& message, LogVerdict verdict,
                      Effects& out) const;
    void on_log_read(LogReads::Ended read, BootTime now, Effects& out);

    // The message comes back through take_ready() when the task or its steps have been read.
    // Returns false if neither is being read, or too many messages wait.
    bool retry_later(const TaskId& task, Waiting asked, Effects& out);

    [[nodiscard]] std::vector<std::pair<TaskId, Waiting>> take_ready() {
        return std::exchange(ready_, {});
    }

    // ---- suspended tasks and subtasks (custodian_waits.cpp)
    void on_time_jump(const TimeJump& jump);
    // REQUIRES: this node has the task, which may be dormant.
    [[nodiscard]] std::optional<BootTime> deadline_of(const TaskId& task) const;

    [[nodiscard]] BootTime last_deadline() const { return last_deadline_; }

    // Makes the task due as a roused one, if it is suspended under this epoch.
    void rouse(const TaskId& task, const Epoch& epoch, BootTime now);

    // Up to `room` tasks to look at: see Duties::take_due.
    [[nodiscard]] std::vector<Custody> take_due(std::size_t room, Moment now, Effects& out);

    [[nodiscard]] std::optional<BootTime> next_due(std::size_t room) const {
        return alarms_.next_deadline(due_.size() < room);
    }

    [[nodiscard]] Alarms& alarms() { return alarms_; }

    [[nodiscard]] const DormantTasks& dormant() const { return dormant_; }

    [[nodiscard]] const TaskArchive& archive() const { return archive_; }

    // Whether a task with a local key is unfinished or dead, or one is dormant only here.
    [[nodiscard]] bool keeps_local_tasks() const;

    // Whether the task is dormant or archived, so that a message about it must wait.
    [[nodiscard]] bool is_on_disk(const TaskId& task) const {
        return dormant_.contains(task) || archive_.contains(task);
    }

    [[nodiscard]] bool has(const TaskId& task) const {
        return entries_.contains(task) || is_on_disk(task);
    }

    // Whether this custodian will hear of the task's end.
    [[nodiscard]] bool has_unfinished(const TaskId& task) const {
        return dormant_.contains(task) || unfinished_.contains(task);
    }

    // False: the tag is not of a dormant or an archived task.
    bool on_dormant_read(std::uint64_t tag, std::span<const ByteView> stored, BootTime now,
                         Effects& out);
    [[nodiscard]] bool is_suspended_under(const TaskId& task, const Epoch& epoch) const;
    // Whether this voter knows a later state than another one, at which the task is suspended.
    [[nodiscard]] bool outdates(const Duty& duty) const;

    [[nodiscard]] const SubtaskIndex& subtasks() const { return subtasks_; }

    // Tasks that have ended after a suspension. Their callers no longer wait at their runner.
    [[nodiscard]] std::vector<TaskId> take_resumed_ends() {
        return std::exchange(resumed_ends_, {});
    }

    // ---- forced recovery (recovery.hpp)
    [[nodiscard]] bool is_behind(const SalvagedTask& task) const;
    void take_salvaged(SalvagedTask task, Moment now, Effects& out);
    void store_keyed(BootTime now, Effects& out) const;
    void skip_rounds(BootTime now, Effects& out);

    [[nodiscard]] Tombstones& tombstones() { return tombstones_; }

    [[nodiscard]] const Tombstones& tombstones() const { return tombstones_; }

    void set_retention(RetentionRules rules) { retention_.set_rules(std::move(rules)); }

    void set_stuck_test(StuckTest test) { stuck_ = std::move(test); }

    [[nodiscard]] FinishedUse finished_use() const {
        return {retention_, results_bytes_, ended_log_bytes_, evictions_};
    }

    void keep_dead_letters(DeadLetterPool pool) { dead_pool_ = pool; }

    [[nodiscard]] bool refuses_for_dead_letters(const std::string& skill) const {
        return dead_.refuses(skill, dead_pool_);
    }

    [[nodiscard]] const DeadLetterOrder& dead_letters() const { return dead_; }

    // Beyond so many unfinished tasks, those that wait for a worker become dormant.
    void keep_in_memory(std::size_t count) { in_memory_max_ = count; }

    void refuse_new(bool refuse) { refuses_new_ = refuse; }

    // What it granted may have lain on another disk.
    void forgot() { forgot_ = true; }

    // The same, and what it has is void: this turn erases it.
    void forget(Effects& out);

    void on_tick(Moment now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    // Nothing: all that the answer needs is here.  Otherwise the question waits for the disk, or is
    // lost where too many do.
    std::optional<Verdict> await_contents(const NodeId& from, const Query& query, Effects& out);
    // The questions that waited, to be asked again now; on_answered() when that is done.
    // REQUIRES: the tag is of Fetcher::late_answers.
    std::optional<LateAnswers::Ready> on_fetched(std::uint64_t tag,
                                                 std::span<const ByteView> stored, Effects& out);
    void on_answered(const TaskId& task);
    // Nobody has all pieces of the result that this message brought.
    void on_missing(const Waiting& asked, Effects& out) const;

    // Tasks whose runner is gone, to be run by this node from now on.
    [[nodiscard]] std::vector<Custody> take_adoptions() { return std::exchange(adoptions_, {}); }

    [[nodiscard]] const Custody* find(const TaskId& task) const;
    [[nodiscard]] std::optional<TaskView> view(const TaskId& task, BootTime now) const;
    // The first `limit` tasks after this id, and perhaps later ones.  What a runner that is there
    // offered just now is left to it: it may be told that the task is an old one, and over.
    [[nodiscard]] std::vector<TaskView> views_after(const TaskId& after, ListFilter filter,
                                                    std::size_t limit, BootTime now) const;

    // Whether listings leave the task to its runner, as views_after() does.
    [[nodiscard]] bool may_be_over(const Custody& entry, BootTime now) const;

    [[nodiscard]] const std::map<TaskId, Custody>& entries() const { return entries_; }

    [[nodiscard]] const std::set<TaskId>& unfinished() const { return unfinished_; }

    [[nodiscard]] const FinishedTasks& finished() const { return finished_rows_; }

    [[nodiscard]] std::size_t unfinished_count() const { return unfinished_.size(); }

    [[nodiscard]] std::size_t finished_count() const {
        return retention_.size() + outlasting_.size() + dead_.size();
    }

    void check(Invariants& invariants) const;

private:
    friend struct Tamper<Custodian>;

    struct Finished {
        BootTime at;
        TaskId task;
    };

    // The missing segments of a head are being read.
    struct CatchUp {
        std::uint64_t read = 0;
        HeadPtr head;
        Bytes last;  // the segment that came with the head
        std::vector<Waiting> waiting{};
    };

    [[nodiscard]] bool is_full(const TaskSpec& spec) const;
    [[nodiscard]] GrantAnswer answer_of(const TaskId& task, const Epoch& epoch) const;
    [[nodiscard]] GrantVerdict record(const NodeId& from, const RecordTask& message, Moment now,
                                      Effects& out);
    [[nodiscard]] GrantVerdict grant(Custody& entry, const Epoch& epoch, const Attempts& attempts,
                                     Moment now, Effects& out);
    [[nodiscard]] bool may_have_known(const RecordTask& message) const;
    void note_sources(Custody& entry, const TaskSpec& offered, Effects& out) const;
    void tell_displaced(const Custody& entry, const Epoch& epoch, Effects& out) const;
    void move_home(Custody& entry, const RecordTask& message, Moment now, Effects& out);
    [[nodiscard]] GrantVerdict revive(const NodeId& from, const RecordTask& message, Moment now,
                                      Effects& out);
    void begin_life(Custody& entry, Effects& out);
    [[nodiscard]] static StoreVerdict store_verdict(const Custody& entry,
                                                    const StoreResult& message);
    void keep_outcome(Custody& entry, const StoreResult& message, Moment now, Effects& out);
    void refuse_result(Custody& entry, const NodeId& from, const Epoch& epoch, Effects& out);
    void finish(Custody& entry, Moment now, Effects& out);
    void note_twice(const Custody& entry, const StoreResult& message, Effects& out);

    void tell_moved(const Custody& entry, const NodeId& node, Effects& out);

    // custodian_copies.cpp
    [[nodiscard]] std::optional<std::uint32_t> forgotten_life(const RecordTask& message) const;
    void fill_page(TasksGiven& given, BootTime now) const;
    [[nodiscard]] std::optional<TaskId> first_after(const TaskId& task) const;
    void merge_copy(Custody& entry, const TaskCopy& copy, Moment now, Effects& out);
    bool erase_if_ended(const Tombstone& tombstone, BootTime now, Effects& out);
    void retire(const TaskId& task, Effects& out);

    // custodian_steps.cpp
    Verdict on_closing_write(const NodeId& from, const LogWrite& message, Custody& entry,
                             BootTime now, Effects& out);
    bool take_head(Custody& entry, const HeadPtr& head, const Bytes& last, BootTime now,
                   Effects& out);
    void store_log(Custody& entry, const HeadPtr& head, std::span<const Bytes> segments,
                   BootTime now, Effects& out);
    [[nodiscard]] static bool wants_head(const Custody& entry, const HeadPtr& head);
    [[nodiscard]] bool copy_head(const TaskCopy& copy, BootTime now, Effects& out);
    static void erase_segments(const TaskId& task, std::uint32_t count, Effects& out);
    static void drop_log(Custody& entry, Effects& out);
    static void end_log(Custody& entry, Effects& out);
    void count_log(Custody& entry);
    void prune_logs(BootTime now, Effects& out);

    // custodian_waits.cpp
    void reindex(Custody& entry, BootTime now);
    void unindex(Custody& entry);
    [[nodiscard]] bool is_awaited(const Custody& entry) const;
    void prune_outlasting(BootTime now, Effects& out);
    void announce_end(const Custody& entry, BootTime now);
    [[nodiscard]] static bool is_only_queued(const Custody& entry);
    Verdict on_dormant_duty(const NodeId& from, const Duty& duty, Effects& out);
    void make_dormant(const TaskId& task, BootTime now);
    void watch_queues(BootTime now, Effects& out);
    void erase_dormant(const TaskId& task, Effects& out);

    // custodian_retention.cpp
    void retain(Custody& entry, Moment now, bool is_old);
    void retain_by_outcome(Custody& entry, bool is_first, Moment now);
    void release(Custody& entry);
    void prune_finished(BootTime now, Effects& out);
    void end_retention(const TaskId& task, BootTime now, Effects& out);
    [[nodiscard]] bool may_read_archive() const;
    [[nodiscard]] bool may_archive(const Custody& entry) const;
    void archive_idle(BootTime now);
    void restore_archived(Custody entry, BootTime now, Effects& out);
    void erase_archived_result(const TaskId& task, TaskArchive::Row& row, Effects& out);
    void erase_archived_log(const TaskId& task, TaskArchive::Row& row, Effects& out);
    void erase_archived(const TaskId& task, Effects& out);
    void prune_dead_letters(Effects& out);
    [[nodiscard]] std::uint64_t finished_ms_of(const TaskId& task) const;

    // custodian_check.cpp
    void check_indexes(const Custody& entry, Invariants& invariants) const;

    // recovery.cpp
    void skip_rounds_of(Custody& entry, BootTime now, Effects& out);

    // custodian_contents.cpp
    void put_away(Custody& entry, Effects& out);
    void put_away_loaded(BootTime now, Effects& out);
    void index_contents(const Custody& entry);
    void index_loaded_contents(const Custody& entry);
    void forget_contents(Custody& entry, Effects& out);
    void prune_results(BootTime now, Effects& out);
    void index_payload(const Custody& entry);
    void prune_payloads(Effects& out);
    void on_payload_read(const TaskId& task, std::span<const ByteView> stored);
    [[nodiscard]] bool lacks_payload(const Custody& entry) const;
    [[nodiscard]] Verdict await_payload(const TaskId& task, Waiting asked, Effects& out);
    [[nodiscard]] static bool is_away(const Custody& entry);
    [[nodiscard]] static bool lacks_result(const Custody& entry);
    [[nodiscard]] static bool holds(const Custody& entry, const Outcome& outcome);
    [[nodiscard]] Verdict await(const Custody& entry, const NodeId& from, LateQuestion question,
                                Effects& out);
    [[nodiscard]] static LongResults::Wish wish_for(const Custody& entry, const NodeId& from,
                                                    const Outcome& outcome);
    Verdict collect(const LongResults::Wish& wish, std::optional<Waiting> asked, BootTime now,
                    Effects& out);
    void load_pieces(const RecordSource& records);
    void collect_loaded(BootTime now, Effects& out);

    void keep_record(const Custody& entry, Effects& out) const;
    void keep_state(Custody& entry, BootTime now, Effects& out);
    static void persist_state(const Custody& entry, BootTime now, Effects& out);
    void erase(const TaskId& task, Effects& out);
    void prune(BootTime now, Effects& out);

    void load_state(Custody& entry, Moment now);
    void index_loaded(BootTime now);
    void watch(const Custody& entry, BootTime now);
    void look_later(const Custody& entry, bool heard_runner, BootTime now);
    void ask_soon(const Custody& entry, BootTime now);
    void look_after(Custody& entry, Moment now);
    void adopt_soon(const Custody& entry, BootTime now);
    void ask_runners_in_chunks(Effects& out);

    const Members& members_;
    const Timing& timing_;
    Counters& counters_;
    LongResults& long_results_;
    LogReads& log_reads_;
    Rng rng_;
    std::map<TaskId, Custody> entries_;
    std::set<TaskId> unfinished_;
    BootTime last_deadline_{};
    FinishedTasks finished_rows_;
    std::set<TaskId> orphans_;         // adoption is under way
    std::set<TaskId> rehomed_;         // final ones with a previous list
    std::deque<Finished> outlasting_;  // I13; by the time of the last test
    Retention retention_{timing_};
    TaskArchive archive_;
    StuckTest stuck_;
    Evictions evictions_;
    Evictions evictions_logged_;
    BootTime logs_evictions_at_{};
    DeadLetterOrder dead_;
    DeadLetterPool dead_pool_;
    std::deque<TaskId> results_;  // those that lie on the disk alone, oldest first
    std::uint64_t results_bytes_ = 0;
    KeptPayloads payloads_;
    std::deque<TaskId> loaded_;  // ended tasks of an earlier release, with all they hold
    std::vector<std::pair<TaskId, Bytes>> incomplete_;  // accepted results; their lists
    LateAnswers late_;
    Tombstones tombstones_;
    Alarms alarms_;
    DormantTasks dormant_;
    QueueWatch queues_{members_, timing_, dormant_};
    std::size_t in_memory_max_ = 4 * limits::tasks_waiting / 1000;
    std::set<TaskId> unclaimed_;      // dormant, and being read because their runner lacks them
    std::set<TaskId> due_;            // taken from the alarms, and being read
    std::map<TaskId, Epoch> roused_;  // until they are due
    SubtaskIndex subtasks_{{entries_, unfinished_, dormant_, archive_}, alarms_};
    DormantComparison comparison_{members_, dormant_};
    std::set<TaskId> unskipped_;  // dormant during a forced recovery, and not read back yet
    std::map<TaskId, CatchUp> catch_ups_;
    std::deque<TaskId> ended_logs_;  // of done and cancelled tasks, oldest first
    std::uint64_t ended_log_bytes_ = 0;
    std::vector<std::pair<TaskId, Waiting>> ready_;
    std::vector<TaskId> resumed_ends_;
    Timers<TaskId> timers_;
    std::map<NodeId, Progress> questions_;  // to runners, of this turn
    std::vector<Custody> adoptions_;
    bool refuses_new_ = false;
    bool forgot_ = false;
};

}  // namespace starling::auction
