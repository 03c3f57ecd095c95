// Adds acceptances to the record of their skill, and finds the tasks that lack one.
//
// Invariants:
//   I1  Without `from` and `to`, tasks pass only between builds of one agent name.
//   I2  The record keeps a declaration for as long as a task may need it.
//
// Errors: invalid, build_not_found, acceptances_full. Pure functions, thread safe.
#pragma once

#include "auction/steps/builds.hpp"
#include "node/services/builds/build_survey.hpp"

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace starling::node {

[[nodiscard]] std::optional<Error> fault_in_acceptance(const Acceptance& acceptance);

// One entry for each accepted build, without its number and time. For a single task, `builds` has
// only its owner, and the acceptance has its skill and its id.
[[nodiscard]] Result<std::vector<auction::AcceptanceEntry>> entries_for(
    const Acceptance& acceptance, const SkillBuilds& builds);

// Why this task cannot be started afresh now.
[[nodiscard]] std::optional<Error> fault_in_fresh_start(const TaskInfo& task);

// The parts of a record that no task needs any more.
struct SpentEntries {
    std::optional<std::set<std::string>> except_builds{};  // nothing: any build may own a task
    std::set<std::uint64_t> numbers{};
    std::uint64_t before = 0;  // only entries up to this number are judged
    // For each build, when it last attached or when the newest of its tasks was offered.
    std::map<std::string, std::uint64_t> active_ms{};
};

// Adding the same entries again only renumbers them.
[[nodiscard]] Result<auction::Acceptances> with_entries(
    auction::Acceptances record, const std::vector<auction::AcceptanceEntry>& entries,
    const SpentEntries& spent);

[[nodiscard]] AcceptedTasks accepted_tasks(const std::string& skill,
                                           const std::vector<auction::AcceptanceEntry>& entries,
                                           const SkillBuilds& builds);

// `worker` is that of calls::stranded_tasks.
[[nodiscard]] bool is_stranded(const auction::Acceptances& record, const SkillBuilds& builds,
                               const TaskId& task, const auction::Ownership& ownership,
                               const WorkerCode& worker);

[[nodiscard]] StrandedTasks stranded_in(const BuildSurvey& survey, const WorkerCode& worker);

}  // namespace starling::node
