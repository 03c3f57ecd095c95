// Rolling upgrades: the protocol level of a mesh, and the request that raises it.
//
//   restart each node with the new release ──> calls::finish_upgrade ──> new features are available
//
// Until the level is raised, each node can return to the earlier release, and a request that needs
// the new level fails with the error upgrade_needed. A node whose release does not support the
// level of its mesh fails to open, or closes, with the error level_unsupported.
//
// Values and pure functions, thread safe.
#pragma once

#include <starling/export.hpp>
#include <starling/request.hpp>

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

namespace starling {

// The levels that a member's release supported when the member last started.
struct MemberLevels {
    std::string id;
    std::string name;
    bool online = false;
    bool voter = false;
    std::uint32_t min_level = 0;  // both are 0 for a member that has never started
    std::uint32_t max_level = 0;
};

struct UpgradeStatus {
    std::uint32_t level = 0;
    std::uint32_t next = 0;       // the level of a finish that has begun and not ended; else 0
    std::uint32_t available = 0;  // the highest level that all members support, at least `level`
    std::uint32_t member_count = 0;
    std::vector<MemberLevels> members;  // at most 256, the lowest max_level first
};

struct UpgradeOptions {
    // Members that need not confirm, by name or by at least 8 digits of the id. They cannot be
    // voters, and must be upgraded before they return.
    std::vector<std::string> without{};
    std::chrono::nanoseconds timeout = std::chrono::seconds(10);  // at most a minute
};

namespace calls {

// Returns this node's view. It needs no quorum.
[[nodiscard]] STARLING_EXPORT Request<UpgradeStatus> upgrade_status();

// Raises the level to the highest one that all members support, which cannot be undone. It changes
// nothing if no member supports a higher level. After a timeout, members that have confirmed refuse
// to start with the earlier release until the request is cancelled.
// Errors: upgrade_blocked, node_not_found, invalid, no_quorum, timed_out.
[[nodiscard]] STARLING_EXPORT Request<UpgradeStatus> finish_upgrade(
    const UpgradeOptions& options = {});

// Ends a finish that has not raised the level. Errors: no_quorum, timed_out.
[[nodiscard]] STARLING_EXPORT Request<UpgradeStatus> cancel_upgrade(
    std::chrono::nanoseconds timeout = std::chrono::seconds(4));

}  // namespace calls
}  // namespace starling
