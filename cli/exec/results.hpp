// Results of tasks that no node took yet, in files, so that the work is not done again.
//
//   finished, not reported ──keep──> STATE/results/TASK.json ──the task comes again──> taken
//                                            └── 24 h, or the task has ended ──> removed
//
// Files have mode 0600.  Processes of one user share them: each file is replaced as a whole.
//
// Thread safe.
#pragma once

#include <starling/value.hpp>

#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::cli {

class Results {
public:
    explicit Results(std::string directory) : directory_(std::move(directory)) {}

    // `task` as it was assigned.  False: it could not be written.
    [[nodiscard]] bool keep(const Value& task, const Value& result) const;

    // The result kept for a task of this id with the same payload and feedback.
    [[nodiscard]] std::optional<Value> find(const Value& task) const;
    void forget(const std::string& task) const;

    // The ids of tasks with these skills, at most 256; removes files that are too old to be of use.
    [[nodiscard]] std::vector<std::string> tasks_of(const std::vector<std::string>& skills) const;

private:
    [[nodiscard]] std::string path_of(const std::string& task) const;

    std::string directory_;
};

}  // namespace starling::cli
