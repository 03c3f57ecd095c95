// Sorts a coordinator's waiting tasks into lines, and decides which of them stay in memory.
//
//   new ──room in the window──> present ──awarded──> gone
//    └──> stored ──room──> coming ──┘
//
// A line holds the tasks that are interchangeable for the order: those with one skill, priority,
// `require` and tenant, which the same builds may take. Its first tasks are present, which
// means that they look for a worker.
//
// Invariants:
//   I1  A line whose tasks cannot run delays no other line.
//   I2  The tenants of a skill and priority take turns, as in start-time fair queueing (Goyal, Vin
//       and Cheng, 1996).
//   I3  A line exists while it has a task.
//
// Not thread safe.
#pragma once

#include "auction/steps/step_log.hpp"
#include "auction/task/rank.hpp"
#include "base/ids.hpp"
#include "base/invariants.hpp"

#include <compare>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::auction {

// The same builds may take all tasks that have equal ones.
struct Takers {
    Binding binding{};
    TaskId accepted{};  // a task that has an acceptance of its own is like no other

    friend auto operator<=>(const Takers&, const Takers&) = default;
};

struct LineKey {
    std::string skill;
    std::uint8_t priority = 0;
    std::string require{};
    std::uint64_t tenant = 0;  // 0: the skill has no `per`
    Takers takers{};

    friend auto operator<=>(const LineKey&, const LineKey&) = default;
};

class WaitingLines {
public:
    using Place = std::pair<BootTime, TaskId>;

    struct Tasks {
        std::set<Place> present;
        std::set<Place> stored;
        std::size_t coming = 0;
        std::uint64_t last_turn = 0;
        bool is_short = false;  // it is listed in `short_`
    };

    using Line = std::map<LineKey, Tasks>::iterator;
    using Counts = std::map<LineKey, std::size_t>;

    // A line has at most `window` tasks in memory, and fewer if there are many lines.
    void set_window(std::size_t window) { window_ = window; }

    [[nodiscard]] std::size_t window() const { return window_; }

    // The caller adds a task to it.
    [[nodiscard]] Line line_for(const LineKey& key) { return lines_.try_emplace(key).first; }

    // Whether a task of this age has to be stored.
    [[nodiscard]] bool is_full(Line line, BootTime offered) const;

    // Returns the task's turn.
    std::uint64_t add_present(Line line, const Place& place);
    void remove_present(Line line, const Place& place);

    void add_stored(Line line, const Place& place);
    void remove_stored(Line line, const Place& place);

    static void add_coming(Line line) { ++line->second.coming; }

    void remove_coming(Line line);

    // Calls `load` for the first stored task of lines that have room, and whose skill `may_load`.
    // `load` must remove it from the stored ones, and add it to the coming ones.
    void refill(const std::function<bool(const std::string& skill)>& may_load,
                const std::function<void(const TaskId& task)>& load);

    [[nodiscard]] bool needs_refill() const { return has_news_; }

    // Makes the next refill() look at the lines that `may_load` has held back.
    void retry() { has_news_ = !short_.empty(); }

    // Returns a task of a lower priority if it is time for its share of the awards.
    [[nodiscard]] std::optional<TaskId> on_award(const LineKey& key, std::uint64_t turn);

    [[nodiscard]] const std::map<LineKey, Tasks>& all() const { return lines_; }

    void check(Invariants& invariants) const;

private:
    struct Skill {
        std::map<std::uint8_t, std::uint64_t> turns;  // the last awarded one, by priority
        std::size_t passed = 0;                       // awards since the last share
        LineKey shared_with{};
    };

    [[nodiscard]] std::size_t window_now() const;
    void review(Line line);

    std::size_t window_ = 1000;
    std::map<LineKey, Tasks> lines_;
    std::map<std::string, Skill> skills_;
    std::vector<Line> short_;  // they may have room for a stored task
    bool has_news_ = false;
};

}  // namespace starling::auction
