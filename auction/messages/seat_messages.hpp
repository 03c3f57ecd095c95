// The messages that voters exchange about tasks with a key.
//
//   voter ── tasks_wanted ──> other voters ── tasks_given ──> that voter (custodian/copying.hpp)
//   voter ── tasks_ended ──> all voters ── ends_confirmed ──> that voter (custodian/tombstones.hpp)
//
// Each message names its electorate, and counts only there.  Values: thread safe to read.
#pragma once

#include "auction/steps/step_log.hpp"
#include "auction/task/task.hpp"
#include "base/bounded_fields.hpp"
#include "base/kinds.hpp"

#include <compare>
#include <cstdint>
#include <optional>
#include <vector>

namespace starling::auction {

inline constexpr std::size_t tasks_per_page = 1024;

// The record of an expired task. A key can be used again, so it names one offer of the key.
struct Tombstone {
    TaskId task;
    std::uint64_t offer = 0;
    std::uint32_t life = 0;  // this life and all earlier ones have ended

    friend auto operator<=>(const Tombstone&, const Tombstone&) = default;

    [[nodiscard]] static Tombstone of(const Record& record);

    [[nodiscard]] bool covers(const Tombstone& other) const {
        return task == other.task && offer == other.offer && life >= other.life;
    }

    STARLING_BOUNDED_FIELDS(task, offer, up_to(life, Epoch::last_life))
};

inline constexpr std::uint64_t task_age_max_ms = 1ULL << 36U;  // two years, so no time overflows

// All that a custodian stores about a task.
struct TaskCopy {
    Record record;
    Epoch highest;
    std::optional<Held> held;
    bool accepted = false;
    Attempts attempts;
    std::uint64_t finished_ms = 0;
    Duration deadline_left{};               // zero: none
    HeadPtr head{};                         // its segments are read separately
    std::optional<std::uint64_t> age_ms{};  // Retention::age_of

    void encode(Writer& out) const;
    static bool decode(Reader& in, TaskCopy& copy);
};

struct TasksWanted {
    static constexpr Kind kind = Kind::tasks_wanted;

    std::uint64_t request = 0;
    std::uint64_t electorate = 0;
    TaskId task;
    bool is_page = false;  // the tasks after `task`, instead of that task

    STARLING_FIELDS(request, electorate, task, is_page)
};

struct TasksGiven {
    static constexpr Kind kind = Kind::tasks_given;

    // A task that is too large for a page, and must be requested by itself.
    struct Large {
        TaskId task;
        std::uint32_t life = 0;

        STARLING_BOUNDED_FIELDS(task, up_to(life, Epoch::last_life))
    };

    TasksWanted wanted;
    std::vector<TaskCopy> tasks{};  // each list has at most tasks_per_page entries
    std::vector<Large> large{};
    std::vector<Tombstone> ended{};
    std::optional<TaskId> through{};  // the next page begins after it; nothing: this is the last

    void encode(Writer& out) const;
    static bool decode(Reader& in, TasksGiven& message);
};

struct TasksEnded {
    static constexpr Kind kind = Kind::tasks_ended;

    std::uint64_t request = 0;
    std::uint64_t electorate = 0;
    std::vector<Tombstone> ended{};  // at most tasks_per_page

    STARLING_BOUNDED_FIELDS(request, electorate, up_to(ended, tasks_per_page))
};

struct EndsConfirmed {
    static constexpr Kind kind = Kind::ends_confirmed;

    std::uint64_t request = 0;
    std::uint64_t electorate = 0;

    STARLING_FIELDS(request, electorate)
};

}  // namespace starling::auction
