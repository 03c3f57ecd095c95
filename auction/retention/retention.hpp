// How long a custodian keeps done and cancelled tasks, and which of them goes next.
//
// Invariants:
//   I1  A task is kept for the time of its skill. If there are too many, the skill with the most
//       loses its oldest one, so a batch cannot evict the keys of other skills.
//   I2  After hold_from(), no time ends within the default retention, or within the skill's if that
//       is shorter. So a wrong wall clock at a start deletes nothing at once.
//   I3  Nothing is due while the rules are unknown, or while copies arrive.
//   I4  A task that stays only because of I2 goes first when there are too many, and is no loss.
//   I5  A copy that has age_of() its original stays as long as that one, whatever any wall clock
//       says.
//
// Not thread safe.
#pragma once

#include "auction/task/timing.hpp"
#include "base/ids.hpp"
#include "base/limits.hpp"
#include "base/moment.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

namespace starling::auction {

struct RetentionRules {
    std::size_t tasks = limits::tasks_finished_kept;
    std::uint64_t result_bytes = limits::results_kept_bytes;
    std::uint64_t step_bytes = limits::steps_kept_bytes;
    std::map<std::string, Duration, std::less<>> by_skill{};
    bool are_known = true;
};

// Counts the records that a custodian has deleted early since it started.
struct Evictions {
    std::uint64_t tasks = 0;
    std::uint64_t results = 0;
    std::uint64_t step_logs = 0;

    friend bool operator==(const Evictions&, const Evictions&) = default;
};

class Retention {
public:
    using Skills = std::map<std::string, std::set<std::pair<BootTime, TaskId>>, std::less<>>;

    struct Ticket {
        Skills::iterator skill;
        BootTime ended;
    };

    struct Due {
        TaskId task;
        bool is_early = false;
    };

    // `timing` outlives this object.
    explicit Retention(const Timing& timing) : timing_(timing) {}

    void set_rules(RetentionRules rules);

    [[nodiscard]] const RetentionRules& rules() const { return rules_; }

    // While copies arrive in the order of their ids, the oldest tasks are not yet known.
    void keep_all(bool keeps) { keeps_all_ = keeps; }

    [[nodiscard]] bool keeps_all() const { return keeps_all_; }

    // I2
    void hold_from(BootTime now) { held_from_ = now; }

    // I5. The part of its retention that a task has used up.
    [[nodiscard]] Duration age_of(const Ticket& ticket, BootTime now) const;

    // I4. A task without a ticket is over too.
    [[nodiscard]] bool is_over(const std::optional<Ticket>& ticket, BootTime now) const;

    [[nodiscard]] Ticket add(const TaskId& task, const std::string& skill, BootTime ended);
    void remove(const TaskId& task, const Ticket& ticket);

    // The task stays until remove().
    [[nodiscard]] std::optional<Due> first_due(BootTime now);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    [[nodiscard]] std::size_t size() const { return size_; }

    [[nodiscard]] const Skills& skills() const { return skills_; }

private:
    [[nodiscard]] bool has_too_many() const;
    [[nodiscard]] Duration keep_of(const std::string& skill) const;
    [[nodiscard]] BootTime counted_from(BootTime ended, Duration keep) const;
    [[nodiscard]] BootTime end_of_oldest(const Skills::value_type& skill) const;

    const Timing& timing_;
    RetentionRules rules_;
    Skills skills_;
    std::size_t size_ = 0;
    std::optional<BootTime> due_;  // no time ends before it
    std::optional<BootTime> held_from_;
    bool keeps_all_ = false;
};

}  // namespace starling::auction
