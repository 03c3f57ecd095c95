// The locks and reservations of a task as one run of a C++ handler passes through their blocks, and
// the leases under which the run uses the locks (docs/internals/design/locks.md).
//
//   enter ──> inside ──a new call, but an earlier run has ended the block──> waits as NAME/again-N
//
// Invariants:
//   I1  No new call begins in a block whose lock or reservation the task has returned.
//   I2  No new call builds on a call of its block that ran before another task held the lock.
//
// Thread safe, because the const functions of a Task use it too.
#pragma once

#include <starling/agent.hpp>
#include <starling/calls.hpp>
#include <starling/task_wait.hpp>

#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace starling::detail {

// The node renews the lease until this object ends.
class LockLease {
public:
    LockLease() = default;
    LockLease(const LockLease&) = delete;
    LockLease& operator=(const LockLease&) = delete;
    virtual ~LockLease() = default;

    [[nodiscard]] virtual std::uint64_t fence() const = 0;
    [[nodiscard]] virtual bool is_lost() const = 0;
};

[[nodiscard]] calls::Stream<Lease> lock_lease_stream(const std::string& key);

class TaskBlocks {
public:
    explicit TaskBlocks(const Assignment& assignment);

    // The handler has received the outcome of this call from an earlier run.
    void note_replayed(const std::string& call);

    // I1. The wait that has to end before this new call may begin.
    [[nodiscard]] std::optional<TaskWait> wait_before(const std::string& call);
    void note_acquired(const TaskStep& step);
    // I2. The failure with which the task ends instead of making a new call.
    [[nodiscard]] std::optional<RunFailure> interruption();

    // Releases the block's lease, and returns the name of the wait that the task has to return.
    [[nodiscard]] std::string leave(const std::string& name);

    // The key of a lock that the task holds, and whose lease this run lacks.
    [[nodiscard]] std::optional<std::string> key_without_lease();
    void keep_lease(const std::string& key, std::unique_ptr<LockLease> lease);
    void drop_leases();
    [[nodiscard]] bool has_lost_lease();
    // Error: step_malformed.
    [[nodiscard]] Result<std::uint64_t> fence(const std::string& name);

private:
    static constexpr std::int64_t never = std::numeric_limits<std::int64_t>::max();

    struct Block {
        std::string name;
        std::int64_t oldest = never;  // the choice with which its first replayed call began
    };

    // The last opening of the block that has acquired something.
    [[nodiscard]] std::size_t last_opening(const std::string& name) const;
    [[nodiscard]] bool is_closed(const std::string& name) const;
    void leave_blocks_before(const std::string& call);

    std::mutex lock_;
    std::map<std::string, Value> acquired_;         // the details of each wait
    std::map<std::string, std::int64_t> began_;     // the numbers of these choices, by call
    std::map<std::string, std::int64_t> released_;  // in earlier runs
    std::set<std::string> left_;                    // the waits that this run has gone past
    std::vector<Block> entered_;                    // the outermost first
    std::map<std::string, std::unique_ptr<LockLease>> leases_;  // by key
    bool has_lost_lease_ = false;
};

}  // namespace starling::detail
