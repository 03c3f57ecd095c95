// Runs a shell script on many hosts at once, through the user's ssh.
//
// Invariants:
//   I1  The remote command is always `sh -s`. The script travels on standard input, so the login
//       shell interprets none of it, and no process has a part of it among its arguments.
//   I2  ssh never prompts, because the prompts of several connections would mix.
//
// Not thread safe.
#pragma once

#include "cli/ssh/host_list.hpp"

#include <chrono>
#include <functional>
#include <string>
#include <vector>

namespace starling::cli {

struct RemoteOutput {
    std::string out;
    std::string cause;  // why the script may not have finished, for a person
};

// `ssh` is the program with the user's options. Each connection is ended after `limit`. The results
// are in the order of the hosts.
[[nodiscard]] std::vector<RemoteOutput> run_on_hosts(
    const std::vector<std::string>& ssh, const SshHosts& hosts,
    const std::function<std::string(const SshHost&)>& script, std::chrono::milliseconds limit);

}  // namespace starling::cli
