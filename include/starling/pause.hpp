// Pauses: no task of a paused skill starts, at any node, until the pause ends.
//
// Running tasks continue, and offers are accepted. Held tasks are `waiting` with the reason
// "paused", and use no attempt. A quorum of voters stores a pause, and each node obeys it as soon
// as its replica has it. For `max_running` and `rate`, see the policy.
#pragma once

#include <starling/export.hpp>
#include <starling/request.hpp>
#include <starling/task.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace starling {

struct PauseOptions {
    // More than zero, and at most 30 days. Empty: until the skill is resumed.
    std::optional<std::chrono::nanoseconds> duration{};
    std::string reason{};  // at most 256 bytes
    std::string agent{};   // who pauses the skill
    std::chrono::nanoseconds timeout = std::chrono::seconds(4);
};

struct SkillPause {
    std::string skill;
    std::string reason{};
    std::string agent{};
    std::uint64_t since_ms = 0;  // milliseconds since 1970
    std::uint64_t until_ms = 0;  // 0: until the skill is resumed
};

struct SkillPauses {
    std::vector<SkillPause> items;  // by skill
};

struct ResumedSkill {
    std::string skill;
    bool was_paused = false;
};

namespace calls {

// Pauses a skill, or replaces its pause. Errors: skill_empty, skill_too_long, text_too_long,
// duration_out_of_range, no_quorum, overloaded (256 skills are paused).
[[nodiscard]] STARLING_EXPORT Request<SkillPause> pause_skill(const std::string& skill,
                                                              const PauseOptions& options = {});

// Ends the pause of a skill, if it has one. Errors: skill_empty, skill_too_long, no_quorum.
[[nodiscard]] STARLING_EXPORT Request<ResumedSkill> resume_skill(
    const std::string& skill, std::chrono::nanoseconds timeout = std::chrono::seconds(4));

// Lists the pauses that this node obeys.
[[nodiscard]] STARLING_EXPORT Request<SkillPauses> paused_skills();

// Ends an attempt at no cost to the task, and pauses its skill for `duration`, unless the skill is
// paused for longer. The task waits with the others until the pause ends. If the pause cannot be
// stored, the call fails with Changed::yes, and the task alone is retried after `duration`.
[[nodiscard]] STARLING_EXPORT Request<TaskReport> fail_and_pause(const Award& award,
                                                                 const std::string& reason,
                                                                 std::chrono::nanoseconds duration);

// Call this with true while a handler waits for an act, a lease or a claim, and then with false.
// Meanwhile handlers that return from a wait may use its permit of `max_running`, because one of
// them may hold the lock. New tasks may not. With false, the call returns when there is room again.
// Without such a limit, it changes nothing.
[[nodiscard]] STARLING_EXPORT Request<TaskReport> yield_permit(const Award& award, bool yields);

// Call this with true when a handler has done nothing for a second but wait for a quorum, so that
// its slot takes other tasks. Afterwards repeat it with false until `counts` says that the worker
// has a slot for the handler. Task::step does both.
[[nodiscard]] STARLING_EXPORT Request<TaskReport> yield_slot(const Award& award, bool yields);

}  // namespace calls
}  // namespace starling
