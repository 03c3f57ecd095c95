// Contract-net auctions and the life of a task: the face of this folder.
//
//   offer ─> Announcer ─ record, grant, store ─> Custodian        each node plays every part;
//              │                                                  one part talks to another only
//              └─ cfp, accept_proposal ─> Participant ─> worker   by messages, to itself too
//
// A service holds only what it needs: Offers, Workers or Duties (interfaces/), or a const part.
//
// Invariants:
//   I1  A task that was acknowledged ends as exactly one of done, dead and cancelled; or it waits
//       and says why.  Accepted is what a majority of its custodians holds under one epoch.
//   I2  No result is accepted under an epoch that is not the highest granted: a late winner is
//       refused.
//   I3  A second result can be accepted only after a majority of the custodians was away for 30 s
//       and the task moved; it is counted when it is found.  A task with a key never moves: its
//       custodians are the mesh's voters, and a new voter copies it before it votes.
//   I4  Bids are asked only of nodes that advertise the skill.
//   I5  Messages to this node itself are sent like others and come back through the driver.
//
// Not thread safe.
#pragma once

#include "auction/announcer/announcer.hpp"
#include "auction/bidding/digests.hpp"
#include "auction/counters.hpp"
#include "auction/custodian/copying.hpp"
#include "auction/custodian/custodian.hpp"
#include "auction/custodian/recovery.hpp"
#include "auction/interfaces/duties.hpp"
#include "auction/interfaces/offers.hpp"
#include "auction/interfaces/workers.hpp"
#include "auction/listing/ledger.hpp"
#include "auction/listing/search.hpp"
#include "auction/messages/messages.hpp"
#include "auction/messages/verdict.hpp"
#include "auction/news.hpp"
#include "auction/results/long_results.hpp"
#include "auction/results/pickups.hpp"
#include "auction/retention/bid_archive.hpp"
#include "auction/setup.hpp"
#include "auction/task/members.hpp"
#include "auction/task/timing.hpp"
#include "base/effects.hpp"
#include "base/records.hpp"

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <variant>
#include <vector>

namespace starling::auction {

template <class... Messages>
using PointerToOneOf = std::variant<const Messages*...>;

// A decoded frame of this core.
using AnyFrame =
    PointerToOneOf<RecordTask, Recorded, Grant, Granted, StoreResult, StoredResult, TasksWaiting,
                   Cfp, Propose, Refuse, AcceptProposal, RejectProposal, Agree, Failure, Inform,
                   Informed, Cancel, Renew, Renewed, Progress, Query, QueryAnswer, PieceWanted,
                   Piece, QuoteWanted, Quotes, DigestNews, TasksWanted, TasksGiven, TasksEnded,
                   EndsConfirmed, LogWrite, LogWritten, LogWanted, LogGiven>;

class Auctions {
public:
    // Reads back its tables.  `records` need not outlive the call.
    Auctions(Setup setup, const RecordSource& records, Moment now);
    Auctions(const Auctions&) = delete;
    Auctions& operator=(const Auctions&) = delete;

    [[nodiscard]] Offers& offers() { return offers_; }

    [[nodiscard]] Workers& workers() { return participant_; }

    [[nodiscard]] Duties& duties() { return duties_; }

    // ---- inputs
    Verdict on(const NodeId& from, AnyFrame frame, Moment now, Effects& out);
    // Records of the journal that this folder asked for.  False: the tag is none of its own.
    bool on_fetched(std::uint64_t tag, std::span<const ByteView> stored, Moment now, Effects& out);
    void on_tick(Moment now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    // ---- facts
    void on_member_alive(const NodeId& node, Boot boot, Moment now, Effects& out);
    void on_member_gone(const NodeId& node, Leaving leaving, Moment now, Effects& out);
    // Its disk or loop fell behind, or caught up: meanwhile it is asked for nothing new.
    void on_member_lag(const NodeId& node, bool behind, Moment now, Effects& out);
    void on_link_up(const NodeId& node, Moment now, Effects& out);
    void on_link_down(const NodeId& node);

    // In the turn in which this node stores another electorate, or takes another journal.
    void on_seats(Seats seats, Moment now, Effects& out);

    // This node becomes the only voter, with its own tasks and these.  on_seats() must follow in
    // the same turn, with the same number and memory.
    void recover(const Seats& seats, SalvagedTasks salvaged, Moment now, Effects& out);

    // This node's response to a listing.
    [[nodiscard]] QueryAnswer page_of(const Query& query, BootTime now) const;

    // For the pieces of salvaged results (Need::salvage), and for news of slow links.
    [[nodiscard]] LongResults& long_results() { return long_results_; }

    // The electorate in which this node last copied the tasks with a key.
    [[nodiscard]] std::uint64_t copied_in() const { return copying_.copied_in(); }

    // Nodes that may know another electorate than this one.
    [[nodiscard]] std::set<NodeId> take_disagreeing() { return members_.take_disagreeing(); }

    // How long the farthest of those that this node pings takes to answer: answers are waited for
    // accordingly from now on.
    void on_round_trip(Duration farthest);

    void on_time_jump(const TimeJump& jump) {
        announcer_.on_time_jump(jump);
        custodian_.on_time_jump(jump);
    }

    // No task that this node coordinates or stores has a later deadline.
    [[nodiscard]] BootTime last_deadline() const {
        return std::max(announcer_.last_deadline(), custodian_.last_deadline());
    }

    // What this custodian granted lay on another disk than it has now.
    void forget_custody(Effects& out) { custodian_.forget(out); }

    // ---- settings
    // See Announcer. A custodian keeps as many tasks in memory as a coordinator.
    void set_room(std::size_t tasks) {
        announcer_.set_room(tasks);
        custodian_.keep_in_memory(std::max<std::size_t>(8, tasks / 250));
    }

    // The mesh has reached that level.
    void use_level_17() { members_.use_level_17(); }

    void set_tenants(TenantOf tenant_of) { announcer_.set_tenants(std::move(tenant_of)); }

    void set_joint_windows(JointWindowOf window_of) {
        announcer_.set_joint_windows(std::move(window_of));
    }

    void set_retention(RetentionRules rules) { custodian_.set_retention(std::move(rules)); }

    void set_stuck_test(StuckTest test) { custodian_.set_stuck_test(std::move(test)); }

    void keep_dead_letters(DeadLetterPool pool) { custodian_.keep_dead_letters(pool); }

    // What this node takes on: records of tasks to keep, work for its workers.
    void refuse_custody(bool refuse) {
        custodian_.refuse_new(refuse);
        long_results_.pause(refuse);
        copying_.pause(refuse);
    }

    void read_results_at_once(std::size_t count) { pickups_.read_at_once(count); }

    // This node does not keep up, or is about to stop.
    void refuse_work(bool refuse) {
        participant_.refuse_new(refuse);
        announcer_.ask_self_once(refuse);
    }

    // About to leave: no bids, what runs is handed back.
    void drain(Moment now, Effects& out);

    // This node's replica of a skill's record has changed.
    void set_acceptances(Acceptances acceptances, Moment now, Effects& out);

    // ---- limits and pauses. A task of a gated skill is awarded only with Permit::granted.
    // All tasks of the skill lose their permits.
    void set_gated(const std::string& skill, bool is_gated, Moment now, Effects& out);
    // Does nothing unless the task has been held since its last award.
    void set_permit(const TaskId& task, Permit permit, Moment now, Effects& out);

    void set_held_reason(const TaskId& task, WaitReason reason, Effects& out) {
        announcer_.set_held_reason(task, reason, out);
    }

    // Tasks of gated skills that began to await a permit, or that this node no longer runs.
    [[nodiscard]] std::vector<TaskId> take_gate_news() { return announcer_.take_gate_news(); }

    // ---- reads
    [[nodiscard]] const Members& members() const { return members_; }

    [[nodiscard]] const Digests& digests() const { return digests_; }

    [[nodiscard]] const Custodian& custodian() const { return custodian_; }

    [[nodiscard]] const Announcer& announcer() const { return announcer_; }

    [[nodiscard]] const Acceptances& acceptances_of(const std::string& skill) const {
        return participant_.roster().acceptances_of(skill);
    }

    [[nodiscard]] const Counters& counters() const { return counters_; }

    [[nodiscard]] Gauges gauges() const;
    // The unfinished tasks that this node coordinates, by skill, without woken ones in memory.
    [[nodiscard]] OpenTasks::Counts open_tasks() const;
    [[nodiscard]] bool is_on_disk_with_key(const TaskId& task) const;
    // This node's part of a filtered listing.
    [[nodiscard]] SearchResult search(const SearchRequest& request, BootTime now) const;
    void check(Invariants& invariants) const;

private:
    friend class Duties;
    friend class Offers;
    friend class Workers;
    struct Receiver;

    template <class Action>
    auto step(Moment now, Effects& out, const Action& action);
    void route(Moment now, Effects& out);
    void ask_again(const TaskId& task, const Waiting& asked, Moment now, Effects& out);
    void use_collected(Moment now, Effects& out);
    void use_log_reads(Moment now, Effects& out);
    bool compare_suspended(const Duty& duty, Progress& answer, BootTime now, Effects& out);
    [[nodiscard]] QueryAnswer answer_of(const Query& query, BootTime now) const;

    Timing near_;          // as set up
    Duration farthest_{};  // round trip
    Timing timing_;        // which follows
    Counters counters_;
    Members members_;
    Digests digests_;
    LongResults long_results_;
    LogReads log_reads_;
    Custodian custodian_;
    Copying copying_;
    Announcer announcer_;
    Workers participant_;
    Ledger ledger_;
    Pickups pickups_;
    BidArchive archive_;
    std::map<std::uint64_t, LogEntries> steps_read_;
    Offers offers_{*this};
    Duties duties_{*this};
};

}  // namespace starling::auction
