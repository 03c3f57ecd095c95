// Lists of hosts as people, MPI and Slurm write them: "a,ann@b,gpu[01-04]", or a host file.
//
// Invariants:
//   I1  A host occurs once, at the place of its first mention, because the order selects the
//       founders.
//   I2  A name has only letters, digits, dots, hyphens and underscores, and does not begin with a
//       hyphen or a dot. It is therefore neither an option of ssh nor a path.
//
// Errors: bad_option, and those of written_text(). Thread safe.
#pragma once

#include <starling/error.hpp>

#include <string>
#include <vector>

namespace starling::cli {

struct SshHost {
    std::string name;   // as the other nodes resolve it
    std::string login;  // the argument of ssh: the name, perhaps after "USER@"
};

using SshHosts = std::vector<SshHost>;

[[nodiscard]] Result<SshHosts> hosts_in_lists(const std::vector<std::string>& lists);

// Skips comments and the slot counts of "a slots=4" and "a:4".
[[nodiscard]] Result<SshHosts> hosts_in_file(const std::string& path);

}  // namespace starling::cli
