// Writes the steps of one run to the voters, one version of the head at a time.
//
//   add ──> queued ──> in the pending head ──a majority of one electorate──> confirmed
//
// Invariants:
//   I1  Changes are confirmed in the order in which they were added. Those that are added while a
//       head is pending share the next one.
//   I2  The run continues under a later epoch only from its confirmed or its pending head.
//
// Not thread safe.
#pragma once

#include "auction/messages/log_messages.hpp"
#include "auction/task/members.hpp"
#include "base/effects.hpp"

#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <vector>

namespace starling::auction {

struct LogChange {
    Bytes position;
    std::optional<LogEntry> entry{};
    std::optional<Bytes> saved{};
    std::vector<Wait> waits{};  // not empty: the last change, which suspends the task
    Attempts attempts{};        // the attempt that it ends
    bool is_progress = true;    // false: its step does not reset the count of attempts
    bool awaits_disk = false;   // it leaves only when this node's earlier writes are durable
    std::optional<std::uint64_t> stopped_by{};  // with `waits`: the run of this build has diverged
    std::uint64_t stopped_at = 0;               // see Ownership
    bool binds = false;                         // it makes the run's build the owner of the task
    std::optional<WorkerCode> owner{};          // that build, which the participant fills in
    Spending spent{};                           // it is added to the totals of the head
    bool is_repeatable = false;                 // with `binds`: the task may still start afresh
    std::optional<std::uint32_t> kept_steps{};  // of a fresh start, which is a run's first change
    bool has_repeatable_result = false;         // with `binds`: its entry is one
    std::string stopping_agent{};               // with `stopped_by`
};

class LogWriter {
public:
    LogWriter(const TaskId& task, const Epoch& epoch, HeadPtr awarded)
        : task_(task), epoch_(epoch), confirmed_(std::move(awarded)) {}

    // Returns the number of the change, from 1.
    std::uint64_t add(LogChange change);

    // Sends the pending head, or the next one, to the voters that have not stored it. Returns how
    // often it was sent before. REQUIRES: is_busy().
    std::size_t send(const Members& members, Moment now, Effects& out);

    // Whether this is a vote on the pending head.
    [[nodiscard]] bool concerns(const NodeId& from, const LogWritten& message,
                                const Members& members) const;
    // Returns whether the pending head is confirmed now. REQUIRES: concerns().
    bool on_stored(const NodeId& from, const Members& members);

    // I2. Returns false, and changes nothing, if another run has written meanwhile.
    [[nodiscard]] bool continues(const Epoch& epoch, const HeadPtr& awarded);

    // From now on the writes are closing ones, and earlier votes on the pending head do not count.
    void begin_closing();

    // Forgets the changes that are not confirmed.
    void abandon();

    [[nodiscard]] bool is_busy() const { return pending_ || !queue_.empty(); }

    [[nodiscard]] bool has_pending() const { return pending_.has_value(); }

    [[nodiscard]] std::uint64_t confirmed_changes() const { return confirmed_changes_; }

    [[nodiscard]] const HeadPtr& confirmed() const { return confirmed_; }

private:
    struct Pending {
        LogWrite message;
        std::uint64_t changes = 0;
        std::set<NodeId> stored{};
        std::uint64_t electorate = 0;
        std::size_t sent = 0;
        bool awaits_disk = false;
    };

    [[nodiscard]] Pending next_write(Moment now);
    void forget_other_electorate(const Members& members);
    void confirm();

    TaskId task_;
    Epoch epoch_;
    HeadPtr confirmed_;
    std::optional<Pending> pending_;
    std::deque<LogChange> queue_;
    std::uint64_t added_changes_ = 0;
    std::uint64_t confirmed_changes_ = 0;
    bool is_closing_ = false;
};

}  // namespace starling::auction
