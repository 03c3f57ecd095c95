// Decides when the runner asks for quotes, for the tasks that need them.
//
//   add ─> queued ─> asking ─> sold
//            ^          ├─ all matching workers are busy, or none matches: queued again
//            └─ parked <┘  free workers refused this task
//
// Tasks with the same skill, `require` and possible builds share a lane, because the same workers
// match them. A lane remembers their free slots, and runs at most that many rounds at a time.
//
// Invariants:
//   I1  A task that waits delays no task of another lane, and a parked task delays none at all.
//   I2  A parked task is queued again when the skill's workers change, when a worker that was busy
//       has a free slot, or after a pause of 5 s that doubles to 1 min.
//   I3  A lane that waits for a busy worker asks again without news, because a notice can be lost.
//   I4  A skill with joint auctions has one joint round at a time. That consists of one round for
//       each of its tasks, which are decided together (joint_round.hpp).
//   I5  A round asks silent nodes (digests.hpp), but does not wait for them once it has a bid.
//   I6  A task that many younger ones have overtaken in joint rounds goes before them.
//   I7  Joint rounds shrink while a bid function cannot answer for all of their tasks in time.
//
// Not thread safe.
#pragma once

#include "auction/announcer/work.hpp"
#include "auction/bidding/demand.hpp"
#include "auction/bidding/open_rounds.hpp"
#include "auction/messages/verdict.hpp"
#include "auction/shared.hpp"
#include "base/effects.hpp"
#include "base/rng.hpp"
#include "base/timers.hpp"

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::auction {

struct Sale {
    TaskId task;
    QuoteWinner winner;
    Bytes table;
    bool is_joint = false;
    std::optional<std::string> refusal{};  // see Ranking; the task then has no winner
};

// How long the joint rounds of a skill gather tasks. Nothing: the skill has no joint auctions.
using JointWindowOf = std::function<std::optional<Duration>(const std::string& skill)>;

// The bids that a program asked for without a task.
struct BidsCollected {
    CallId call;
    QuoteTable table;
};

class Market {
public:
    Market(const Shared& shared, std::uint64_t seed);

    void set_joint_windows(JointWindowOf window_of) { window_of_ = std::move(window_of); }

    // `work` must stay where it is until it is sold or withdrawn.
    void add(const Work& work, Moment now, Effects& out);
    void withdraw(const TaskId& task);

    // Returns false if too many rounds are open.
    bool collect(CallId call, const TaskSpec& spec, Moment now, Effects& out);

    Verdict on_quotes(const NodeId& from, const Quotes& message, Moment now, Effects& out);
    void on_member_gone(const NodeId& node, Moment now, Effects& out);
    void on_tick(Moment now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    // Award these before the next call of this class, which counts on their slots being taken.
    [[nodiscard]] std::vector<Sale> take_sales() { return std::exchange(sales_, {}); }

    [[nodiscard]] std::vector<BidsCollected> take_collected() {
        return std::exchange(collected_, {});
    }

    // Tasks that were parked since the last call.
    [[nodiscard]] std::vector<TaskId> take_parked() { return std::exchange(parked_, {}); }

    void add_needs(NeedsBySkill& needs) const;

    // Adds why the task waits and its latest table, if the task is here.
    void describe(TaskView& view) const;

    [[nodiscard]] std::size_t size() const { return tasks_.size(); }

    // Starts the rounds that the lanes have room for.
    void start_rounds(Moment now, Effects& out);

    void check(Invariants& invariants) const;

private:
    static constexpr std::size_t rounds_per_lane = 64;

    using LaneId = std::uint64_t;
    using Request = OpenRounds::Request;
    using Place = std::pair<Rank, TaskId>;  // in a queue

    struct Lane {
        std::string skill;
        std::string require;
        Takers takers;
        std::set<Place> queue{};
        std::set<Place> parked{};
        std::map<WorkerKey, std::set<Place>> parked_for{};  // by a worker that was busy
        std::size_t asking = 0;
        std::size_t rounds_max = rounds_per_lane;  // fewer while rounds make each other stale
        // The free slots of the matching workers. Empty until the first round has ended.
        std::optional<std::map<WorkerKey, std::uint32_t>> room{};
        bool may_probe = false;  // one round may start without room
        std::size_t unmatched_rounds = 0;
        WaitReason reason = WaitReason::no_worker;  // of queued tasks
        Bytes table{};                              // of queued tasks
    };

    struct Entry {
        const Work* work = nullptr;
        LaneId lane = 0;
        Request request = 0;  // of its open round
        std::size_t refusals = 0;
        std::size_t stale_rounds = 0;
        std::size_t overtaken = 0;  // by younger tasks in its joint rounds
        std::vector<WorkerKey> awaited{};
        WaitReason reason{};  // none: that of its lane
        Bytes table{};

        [[nodiscard]] Place place() const { return {work->rank, work->record.id}; }
    };

    struct SkillLanes {
        std::uint64_t version = 0;
        std::map<std::pair<std::string, Takers>, LaneId> by_require;
        std::set<Request> joint;  // the parts of its joint round, most urgent first
        BootTime joint_since{};
        std::size_t joint_size = joint_tasks_max;  // I7
    };

    // market.cpp
    [[nodiscard]] LaneId lane_for(const Work& work);
    void review_workers();
    void on_notice(const NodeId& from, const Quotes& notice);
    [[nodiscard]] std::size_t rounds_allowed(const Lane& lane) const;
    void start_lane(LaneId id, bool is_joint, Moment now, Effects& out);
    void park(Entry& entry, std::vector<WorkerKey> awaited, BootTime until);
    void unpark(Entry& entry);
    void wake_parked(Lane& lane);

    // market_rounds.cpp
    bool ask_for(Entry& entry, RoundUse use, Moment now, Effects& out);
    [[nodiscard]] bool is_complete(const OpenRound& open) const;
    void close(Request request, Moment now, Effects& out);
    OpenRound leave_round(Entry& entry);
    void conclude(const OpenRound& open, Ranking& ranking, const std::set<WorkerKey>& winners,
                  Moment now, Effects& out);
    void sell(const OpenRound& open, Ranking& ranking);
    void keep_waiting(Entry& entry, const OpenRound& open, const Ranking& ranking, Moment now,
                      Effects& out);

    // market_joint.cpp
    void start_joint(const std::string& name, Duration window, Moment now, Effects& out);
    void review_joint(const std::string& name, Moment now, Effects& out);

    Shared shared_;
    Rng rng_;
    JointWindowOf window_of_ = [](const std::string&) { return std::nullopt; };
    LaneId last_lane_ = 0;
    std::map<TaskId, Entry> tasks_;
    std::map<LaneId, Lane> lanes_;
    std::map<std::string, SkillLanes> skills_;
    OpenRounds rounds_;
    std::set<LaneId> startable_;         // may have room for a round
    Timers<std::string> joint_reviews_;  // by skill
    Timers<LaneId> probes_;
    Timers<TaskId> pauses_;
    std::vector<Sale> sales_;
    std::vector<TaskId> parked_;
    std::vector<BidsCollected> collected_;
};

}  // namespace starling::auction
