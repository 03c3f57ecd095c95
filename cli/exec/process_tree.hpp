// A program together with all processes that it starts, even those that leave its process group.
//
//   this process ──signals, through a pipe──> reaper ──> program ──> its descendants
//                ──dies: the pipe closes───> SIGKILL to all of them
//
// The reaper is a fork of this process, and the kernel makes it the parent of the tree's orphans.
//
// Invariants:
//   I1  The reaper ends after the last process of the tree, with the program's exit code.
//   I2  The connections that this process had at the start stay open until then, so a node keeps
//       their locks even if this process is killed.
//
// REQUIRES: SIGPIPE is ignored. Not thread safe.
#pragma once

#include "cli/exec/child.hpp"
#include "server/common/descriptor.hpp"

#include <string>
#include <vector>

namespace starling::cli {

class ProcessTree {
public:
    // The program gets this process's terminal, input and output, and `variables` as in
    // Child::start(). After a failure, the reaper is not running and errno is set.
    ProcessTree(const std::vector<std::string>& words, const std::vector<std::string>& variables);
    ProcessTree(const ProcessTree&) = delete;
    ProcessTree& operator=(const ProcessTree&) = delete;
    ~ProcessTree();  // kills the tree, and waits for its end

    // Sends it to each process. SIGINT spares those that a terminal's Ctrl-C reaches by itself.
    // Shells let background jobs ignore SIGINT, so those that outlive the program then get SIGTERM.
    void signal(int number) const;

    // To wait for the end of the tree.
    [[nodiscard]] Child& reaper() { return reaper_; }

private:
    Descriptor to_reaper_;
    Child reaper_;
};

}  // namespace starling::cli
