// The workers of this node: their labels, bids, slots and track records. None of this leaves the
// node except in quotes, and none of it is stored.
//
// Invariants:
//   I1  A worker that bids, or whose breaker is not closed, gets tasks only through quotes, and
//       the marks of its skill say so.
//   I2  The version of a skill changes when a worker joins, drains or leaves, when a breaker opens
//       or closes, when a worker that was not waited for bids in time again, and at an acceptance.
//
// Not thread safe.
#pragma once

#include "auction/bidding/bids.hpp"
#include "auction/participant/track_record.hpp"
#include "auction/steps/builds.hpp"
#include "base/condition.hpp"
#include <starling/value.hpp>

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::auction {

// The properties that a worker declares when it registers.
struct Profile {
    std::string agent{};
    std::string node_name{};
    Value::Map labels{};
    std::optional<Price> fixed_bid{};
    bool has_bid_function = false;
    std::uint64_t build = 0;  // workers with the same code have the same number
    WorkerCode code{};
    bool owns_tasks = false;  // it has named its build; otherwise that of `code` is a substitute
    Differences changed{};
    std::uint64_t attached_ms = 0;
    bool has_repeatable_skills = false;

    [[nodiscard]] bool bids() const { return fixed_bid || has_bid_function; }
};

struct SlotCount {
    std::uint32_t free = 0;
    std::uint32_t running = 0;
    std::uint32_t total = 0;

    friend bool operator==(const SlotCount&, const SlotCount&) = default;
};

struct RosterEntry {
    Profile profile;
    bool is_draining = false;
    SlotCount slots{};
    TrackRecord record{};
    std::uint64_t workload = 1;  // rises with each task that reaches the worker
    std::uint32_t late_in_a_row = 0;
    std::uint32_t open_requests = 0;  // to its bid function
    std::deque<NodeId> askers{};      // runners to tell when it has a slot free again

    [[nodiscard]] bool takes_plain_awards() const {
        return !is_draining && !profile.bids() && record.is_closed();
    }
};

// A task's `require`, ready to test workers of this node.
class Requirement {
public:
    // A text that does not parse matches nobody.
    Requirement(const std::string& text, const NodeId& self);

    // Both return the first term that the worker does not meet.
    [[nodiscard]] std::optional<std::string> unmet_before_bid(const Profile& profile) const;
    [[nodiscard]] std::optional<std::string> unmet(const Profile& profile,
                                                   const std::optional<Price>& price) const;

private:
    [[nodiscard]] Value::Map facts_of(const Profile& profile) const;

    std::string text_;
    std::optional<Condition> condition_;
    std::string node_id_;
};

// The part of a task that decides which code may take it.
struct BoundTask {
    TaskId task{};
    std::uint64_t offered_ms = 0;
    Binding binding{};

    [[nodiscard]] static BoundTask of(const Record& record, const HeadPtr& head) {
        return {record.id, record.offered_ms, head == nullptr ? Binding() : head->binding()};
    }
};

struct CodeVerdict {
    std::optional<std::string> objection{};  // why the worker may not take the task
    bool starts_afresh = false;
    bool is_over_limit = false;  // see Quote
    Obstacle obstacle{};
};

class Roster {
public:
    using Workers = std::map<AgentId, RosterEntry>;

    // Does nothing if the worker is known.
    void add(const std::string& skill, AgentId id, const Profile& profile);
    void remove(const std::string& skill, AgentId id);
    // Returns the agent's skills.
    std::set<std::string> drain(AgentId id);
    // Call after a change of I2 that was made through find() or workers_of().
    void mark_changed(const std::string& skill);

    [[nodiscard]] RosterEntry* find(const std::string& skill, AgentId id);
    [[nodiscard]] const RosterEntry* find(const std::string& skill, AgentId id) const;

    [[nodiscard]] bool has(const std::string& skill) const { return skills_.contains(skill); }

    [[nodiscard]] Workers* workers_of(const std::string& skill);
    [[nodiscard]] WorkerMarks marks_of(const std::string& skill) const;

    void set_acceptances(Acceptances acceptances);
    [[nodiscard]] const Acceptances& acceptances_of(const std::string& skill) const;
    [[nodiscard]] CodeVerdict verdict_on(const Profile& worker, const std::string& skill,
                                         const BoundTask& bound) const;

private:
    struct Skill {
        Workers workers;
        WorkerMarks marks;
    };

    std::map<std::string, Skill, std::less<>> skills_;
    std::map<std::string, Acceptances> acceptances_;  // by skill
    std::uint64_t last_version_ = 0;
};

}  // namespace starling::auction
