// A program that runs only while this process holds a lease.
//
//   lease granted ──> program ──ended──> whoever ran it goes on
//                       └── lease lost: SIGTERM, SIGKILL 2 s later
//
// The program has this process's terminal, input and output, and ends with it. All processes that
// it starts count as the program (process_tree.hpp).  Not thread safe.
#pragma once

#include "cli/exec/lease_keeper.hpp"
#include "cli/signals.hpp"
#include "server/common/catalogue.hpp"
#include <starling/error.hpp>

#include <optional>
#include <string>
#include <vector>

namespace starling::cli {

struct TenantEnd {
    int code = 0;                    // 128 and the signal that it died of
    bool lost = false;               // the lease, before the program ended
    bool asked_to = false;           // by a signal to this process
    std::optional<Error> refusal{};  // of the access token, if that ended the lease
};

// False: a signal came first.
[[nodiscard]] Result<bool> wait_for_grant(const LeaseKeeper& keeper, const Signals& signals);

// Blocks until the program ended.  `variables` are NAME=VALUE, over those of this process.
[[nodiscard]] Result<TenantEnd> run_tenant(const std::vector<std::string>& words,
                                           const std::vector<std::string>& variables,
                                           const LeaseKeeper& keeper, const Signals& signals);

[[nodiscard]] Result<Exit> verdict_of(const TenantEnd& end, const std::string& lease,
                                      const std::string& program);

}  // namespace starling::cli
