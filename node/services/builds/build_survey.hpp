// Finds the builds that serve skills, and those that own their unfinished tasks.
//
//   pages of agents ──> pages of tasks, without the owners that need no further look ──> `then`
//
// Invariants:
//   I1  A large backlog limits the counts, but not the list of owners.
//
// Not thread safe.
#pragma once

#include "node/calls/builds.hpp"
#include "node/kit/service_calls.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace starling::node {

struct AttachedBuild {
    WorkerCode code{};
    std::uint64_t since_ms = 0;  // when its oldest worker attached; 0: all of them drain
};

struct SkillBuilds {
    bool has_workers = false;
    std::vector<AttachedBuild> attached{};         // the newest first
    std::map<WorkerCode, std::uint64_t> owners{};  // with the tasks that were counted
};

struct BuildSurvey {
    std::map<std::string, SkillBuilds> skills{};
    bool has_all_builds = true;
    bool has_all_counts = true;
};

struct SurveyPlan {
    std::string skill{};              // empty: all
    std::vector<TaskState> states{};  // empty: it lists no tasks
    // Whether no task of this owner can count, and whether this task does.
    std::function<bool(const SkillBuilds& builds, const std::string& skill,
                       const WorkerCode& owner)>
        ignores{};
    std::function<bool(const SkillBuilds& builds, const TaskInfo& task)> counts{};
    bool needs_all_builds = false;  // otherwise it ends after about two seconds
    std::function<bool()> is_wanted{};
    std::function<void(const Result<BuildSurvey>& survey, const Turn& turn)> then{};
};

void survey_builds(ServiceCalls& calls, SurveyPlan plan, const Turn& turn);

}  // namespace starling::node
