// Gives the next free worker to the most urgent task, whichever node and queue it waits in.
//
//   Demand, at a coordinator ──tasks_waiting──> Claims, at each node that has the skill
//
// A slot that becomes free is withheld from less urgent tasks for a moment. That is only a head
// start, so a lost or outdated frame delays a task a little, and never leaves a worker idle.
//
// Invariants:
//   I1  A coordinator withdraws a need almost at once, adds one after a short pause, and repeats
//       what holds. A claim that is not repeated ends.
//   I2  After `awards_per_share` - 1 starts that passed a claim, a lower priority gets the next.
//   I3  Tasks of one priority with and without quotes take turns at each slot. Otherwise those
//       without would always win, because they need a round trip less.
//
// Not thread safe.
#pragma once

#include "auction/bidding/digests.hpp"
#include "auction/participant/roster.hpp"
#include "auction/task/members.hpp"
#include "auction/task/rank.hpp"
#include "auction/task/timing.hpp"
#include "base/fields.hpp"
#include "base/kinds.hpp"

#include <bitset>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace starling::auction {

struct Urgency {
    std::uint8_t priority = 0;
    bool is_quoted = false;  // the task goes through the market

    friend bool operator==(const Urgency&, const Urgency&) = default;

    STARLING_FIELDS(priority, is_quoted)
};

// The most urgent of a coordinator's tasks with this `require` that wait for a free worker.
struct WorkerNeed {
    std::string require;
    Urgency urgency;

    friend bool operator==(const WorkerNeed&, const WorkerNeed&) = default;

    STARLING_FIELDS(require, urgency)
};

struct TasksWaiting {
    static constexpr Kind kind = Kind::tasks_waiting;
    static constexpr std::size_t needs_max = 16;

    std::string skill;
    std::vector<WorkerNeed> needs;  // empty: none waits any more

    void encode(Writer& out) const;
    static bool decode(Reader& in, TasksWaiting& message);
};

using NeedsBySkill = std::map<std::string, std::vector<WorkerNeed>>;

class Demand {
public:
    // All arguments outlive it.
    Demand(const Members& members, const Timing& timing, const Digests& digests)
        : members_(members), timing_(timing), digests_(digests) {}

    // `has_waiting` says whether any task waits for a worker now.
    void on_change(bool has_waiting, BootTime now);

    [[nodiscard]] std::optional<BootTime> next_deadline() const { return send_at_; }

    void send(NeedsBySkill needs, BootTime now, Effects& out);

private:
    const Members& members_;
    const Timing& timing_;
    const Digests& digests_;
    NeedsBySkill sent_;
    std::optional<BootTime> send_at_;
    std::optional<BootTime> add_at_;
    BootTime repeat_at_{};
};

class Claims {
public:
    struct Slot {
        AgentId agent;
        const std::set<std::string>& skills;
        bool was_quoted = false;  // its last task
    };

    using Priorities = std::bitset<priority_max + 1>;

    // All arguments outlive it.
    Claims(const Members& members, const Timing& timing, const Roster& roster)
        : members_(members), timing_(timing), roster_(roster) {}

    void on_waiting(const NodeId& from, const TasksWaiting& message, BootTime now);

    // The skills and priorities of this node's own tasks that wait for a plain award.
    [[nodiscard]] std::vector<std::pair<std::string, std::uint8_t>> own(BootTime now) const;

    // Whether some claim could make a slot prefer another task to this one.
    [[nodiscard]] bool may_prefer_other(Urgency task) const;

    [[nodiscard]] bool prefers_other(Urgency task, const Slot& slot, BootTime now) const;

    void on_start(std::uint8_t priority, const Slot& slot, BootTime now);

private:
    struct Claim {
        BootTime until{};
        std::vector<std::pair<Requirement, Urgency>> needs;
    };

    struct Claimed {
        Priorities plain;
        Priorities quoted;

        [[nodiscard]] Priorities all() const { return plain | quoted; }

        [[nodiscard]] bool has(Urgency each) const {
            return (each.is_quoted ? quoted : plain).test(each.priority);
        }

        void add(Urgency each) { (each.is_quoted ? quoted : plain).set(each.priority); }
    };

    [[nodiscard]] bool is_share_due() const { return passed_ >= awards_per_share - 1; }

    [[nodiscard]] Claimed claimed(const Slot& slot, BootTime now) const;

    const Members& members_;
    const Timing& timing_;
    const Roster& roster_;
    std::map<std::string, std::map<NodeId, Claim>> claims_;  // by skill
    Claimed any_;                                            // at least those of `claims_`
    BootTime sweep_at_{};
    std::size_t passed_ = 0;
    std::size_t shared_with_ = 0;  // the priority that got the last share
};

}  // namespace starling::auction
