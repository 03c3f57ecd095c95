// The POSIX shell script that starts, inspects or stops the node of one host, and its report.
//
// Invariants:
//   I1  Every value is quoted, and the secret is only ever an argument of a shell builtin. The node
//       reads it from a pipe, so it is not stored on the host.
//   I2  A node runs exactly while it holds the lock on node.lock. A process id that was reused
//       after a reboot is therefore never signalled.
//
// Pure functions, thread safe.
#pragma once

#include "cli/ssh/remote_shell.hpp"
#include <starling/value.hpp>

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace starling::cli {

struct HostTask {
    std::string action;  // start, inspect or stop
    std::string program;
    std::string parent;  // of the data directories; empty: STATE/starling
    std::uint64_t port = 0;
    std::int64_t seconds = 0;  // how long inspect and stop wait
    std::size_t members = 0;   // inspect also waits until so many are alive
    std::string secret{};
    std::vector<std::string> node_options{};
};

[[nodiscard]] std::string host_script(const HostTask& task, const SshHost& host);

struct HostReport {
    // started, running, serving, unready, waiting, stopped, failed or unreachable
    std::string state;
    std::string detail{};  // of started: "new" if the node has no mesh yet
    Value status{};        // of a node that responded
};

[[nodiscard]] HostReport host_report_in(const RemoteOutput& output);

}  // namespace starling::cli
