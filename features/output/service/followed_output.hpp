// A node's knowledge of one task whose output it serves to readers.
//
// Values, not thread safe.
#pragma once

#include "features/output/calls.hpp"
#include "features/output/service/output_copy.hpp"
#include "features/output/service/task_outline.hpp"

#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <string>

namespace starling::node {

// How long a reader waits for the worker's node, and with an unknown cursor, whose node may have
// been ahead.
inline constexpr Duration source_awaited = std::chrono::milliseconds{500};
inline constexpr Duration output_loaded_within = std::chrono::seconds{4};
inline constexpr unsigned output_misses_max = 8;

// The question of a wait. A vote has none until it is escalated.
struct FollowedQuestion {
    std::optional<OutputQuestion> shown{};
    bool was_never_asked = false;  // and its wait is over
    bool is_awaited = false;       // a lookup is under way
    std::optional<BootTime> found_at{};
};

// The part that only the readers of a tree need.
struct FollowedBranch {
    TaskOutline outline{};
    std::optional<BootTime> as_of{};  // the start of the last look that confirmed the outline
    OutputMark seen{};                // the chunks that the copy had then
    bool is_last = false;             // that look found the task done
    unsigned misses = 0;              // failed reads of the log of a task that has ended
    bool is_lost = false;             // no voter has that log any more

    std::optional<BootTime> over_since{};  // when its parent was first seen not to wait for it
    BootTime wanted_as_of{};               // a reader needs a look that begins after this time
    std::map<std::string, FollowedQuestion> questions{};
    std::set<CallId> readers{};  // they wait for a change
};

struct FollowedOutput {
    static constexpr BootTime never = BootTime::max();

    struct Waiter {
        OutputMark cursor;
        BootTime since;
        BootTime until;
    };

    std::uint64_t number = 0;
    std::string word{};  // the id or key by which readers name the task
    OutputCopy copy{};
    std::map<CallId, Waiter> waiters{};
    BootTime used{};
    BootTime loaded_at = never;  // from then on the copy has what there is
    bool is_complete = false;
    std::optional<Error> error{};
    BootTime error_as_of{};
    std::optional<FollowedBranch> branch{};

    // A look asks the replicas, and perhaps reads the log.
    OutputPlace place{};
    BootTime looked{};
    OutputMark mark_looked{};  // of the copy at that time
    BootTime looks_at{};       // `never` during a look
    Duration pause{};
    std::uint64_t log_hash = 0;  // as it was last read
    unsigned misses = 0;         // reads that did not find the output of the result

    NodeId source{};
    BootTime wishes_at = never;
    std::size_t confirmed = 0;  // chunks that the source is thought to have too
    bool has_responded = false;
    bool is_live = false;

    // Whether further looks could change nothing.
    [[nodiscard]] bool is_final() const { return is_complete && (!branch || branch->is_last); }
};

}  // namespace starling::node
