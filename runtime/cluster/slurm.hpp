// The tasks of a Slurm job step, from the variables that srun sets.
//
// Errors: bad_peers. Thread safe.
#pragma once

#include <starling/error.hpp>

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace starling::io {

// "n[08-10,12],r[1-2]x[1-2]" gives n08, n09, n10, n12, r1x1, r1x2, r2x1 and r2x2.
[[nodiscard]] Result<std::vector<std::string>> expand_hostlist(std::string_view text);

// "2(x3),1" gives 2, 2, 2 and 1.
[[nodiscard]] Result<std::vector<std::size_t>> expand_task_counts(std::string_view text);

struct SlurmTask {
    std::string host;
    std::size_t local_id = 0;
};

struct SlurmStep {
    std::vector<SlurmTask> tasks;  // the first of each host, then the second of each, and so on
    std::size_t own = 0;
};

[[nodiscard]] Result<SlurmStep> read_slurm_step();

}  // namespace starling::io
