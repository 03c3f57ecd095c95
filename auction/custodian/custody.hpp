// The state of one task at a custodian.
//
// Values: thread safe to read.
#pragma once

#include "auction/retention/retention.hpp"
#include "auction/steps/step_log.hpp"
#include "auction/task/members.hpp"
#include "auction/task/task.hpp"
#include "base/bounded_fields.hpp"

#include <cstdint>
#include <optional>

namespace starling::auction {

// The result of a done task, or the payload of a dead letter, that lies on the disk alone.
struct Contents {
    std::uint64_t hash = 0;
    std::uint64_t bytes = 0;
    bool is_result = false;

    friend bool operator==(const Contents&, const Contents&) = default;

    STARLING_BOUNDED_FIELDS(hash, up_to(bytes, limits::long_result_bytes), is_result)
};

// Everything a custodian knows of a task.
struct Custody {
    Record record;
    Epoch highest;
    std::optional<Held> held;
    bool accepted = false;  // `held` is accepted: final
    Attempts attempts;
    std::uint64_t finished_ms = 0;
    std::optional<Contents> contents;  // of an ended task; not here then but while it is shown
    std::optional<BootTime> deadline;
    std::optional<BootTime> taken;  // when this list of custodians got the record, in this life
    bool shared = true;      // others than the runner may count on the record, as far as is known
    bool withdrawn = false;  // by its runner, which never used it: a rival's may take its place
    std::optional<std::uint32_t> row{};  // in FinishedTasks
    HeadPtr head{};
    HeadPtr indexed{};                    // the head whose waits are in Alarms
    std::uint64_t counted_log_bytes = 0;  // in the budget for the logs of ended tasks
    std::optional<Retention::Ticket> retained{};
    bool is_roused = false;   // only in a due task: it is to run although no wait has ended
    bool is_vouched = false;  // by its coordinator, so it needs no timer; see QueueWatch

    [[nodiscard]] bool is_suspended() const {
        return head != nullptr && !head->waits.empty() && head->epoch == highest && !held;
    }

    // Null: the coordinator has reported no run that is still going on.
    [[nodiscard]] const Attempt* running_attempt() const {
        const bool runs = !attempts.empty() && attempts.back().end == AttemptEnd::running;
        return runs ? &attempts.back() : nullptr;
    }

    // Whether an adoption could take the task from a worker that `keep_worker` protects. A silent
    // coordinator may have started a run that it could not report.
    [[nodiscard]] bool awaits_silent_node(const Members& members, BootTime now) const {
        const Attempt* run = running_attempt();
        const bool is_away = run != nullptr && members.is_away(run->node, now);
        return !held && members.is_awaited(is_away ? run->node : highest.granter,
                                           record.spec.keep_worker, now);
    }
};

// Voters copy the step log of a task that may run again, and one that holds output. Of any other
// log they copy the totals.
template <class Replica>
[[nodiscard]] HeadPtr head_to_copy(const Replica& replica) {
    const bool may_run = !replica.accepted || replica.held->outcome.ending == Ending::dead;
    return may_run || (replica.head != nullptr && replica.head->has_output)
               ? replica.head
               : remains_of(replica.head);
}

// Whether a peer names a round that no task can have reached from here.
[[nodiscard]] inline bool is_jump(const Epoch& from, const Epoch& to) {
    constexpr std::uint32_t round_jump = 1U << 20U;
    return to.round > from.round && to.round - from.round > round_jump;
}

}  // namespace starling::auction
