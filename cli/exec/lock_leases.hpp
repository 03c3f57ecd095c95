// The leases under which one program of a worker uses its task's locks. The worker holds them, so
// that parallel and nested steps share them.
//
//   a step command ──lease──> RunLog ──> LeaseKeeper ──granted──> fence ──> the step begins
//                                            └──lost──> lease_lost, and the program is halted
//
// Not thread safe. Each lease is watched by a thread of its own.
#pragma once

#include "cli/exec/programs.hpp"
#include "cli/task_steps/run_log.hpp"
#include "server/http/client.hpp"

#include <cstddef>
#include <map>
#include <string>
#include <thread>

namespace starling::cli {

class LockLeases {
public:
    // `log` and `halt` outlive this object, whose end releases the leases.
    LockLeases(HttpClient client, RunLog& log, Halt& halt)
        : client_(std::move(client)), log_(log), halt_(halt) {}

    // Takes and releases leases as the commands have asked.
    void follow_log();

private:
    struct Watcher {
        Watcher() = default;
        Watcher(const Watcher&) = delete;
        Watcher& operator=(const Watcher&) = delete;
        ~Watcher();

        Halt stop;
        std::thread thread;
    };

    void keep(const std::string& opening, const std::string& key, const Halt& stop) const;

    const HttpClient client_;
    RunLog& log_;
    Halt& halt_;
    std::size_t requests_ = 0;                 // that it has read
    std::map<std::string, Watcher> watchers_;  // by the name of the lock's wait
};

}  // namespace starling::cli
