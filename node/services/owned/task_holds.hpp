// The reservations that tasks own. Each has a strict key under starling/hold/, because only the
// node that granted a reservation can settle it, and that node may be down when the task ends.
//
//   waiting <──> asking ──> open ──the block or the task ends──> closed ──delivered──> deleted
//
// A request that finds no queue and is granted begins as `open`. hold_queue.hpp has the turns.
//
// Invariants:
//   I1  The record of a wait's reservation exists before the grant, so no grant is forgotten.
//   I2  A grant is reported, and a record deleted, only when the granting node's disk has it.
//   I3  The amount of a block that failed applies only if the task did not run again.
//   I4  An id is requested only while its record is not `waiting`, and only by the run that the
//       record names. A later run can therefore take over a waiting record with its id and place.
//
// Errors: those of a reservation and of StrictRecords. Not thread safe.
#pragma once

#include "node/kit/step_timers.hpp"
#include "node/kit/strict_records.hpp"
#include "node/services/owned/hold_queue.hpp"

namespace starling::node {

struct HoldRequest {
    OwningRun run{};
    ReserveAsk ask{};
    std::optional<HoldPlace> place{};  // nothing: it does not queue
    bool opens = false;                // the caller can pass a refusal to the handler
    bool has_asked = false;            // in this call
};

// How a settlement meets what the record says.
enum class HoldWrite : std::uint8_t {
    by_run,   // it replaces the record
    cancels,  // the same, but it creates none
    stopped,  // of a stopped run: it leaves an open record open, and corrects a hold that has ended
    discarded,  // of a task that starts afresh: an amount in the record is newer
};

class TaskHolds {
public:
    // Appends the topics of waits to `news`. It and `owners` outlive this object.
    TaskHolds(const Cores& cores, Owners& owners, std::vector<std::uint64_t>& news);

    // The outcome has the id, the limit and the amount. While it is pending, call this again: after
    // news if it has a place, and otherwise after a while. An error without `opens` only means that
    // the wait has to be opened again.
    void reserve(const HoldRequest& request, const OwnedThen& then, const Turn& turn);
    // I4. The outcome is whether the run has taken over the record.
    void take_over(const TaskHoldRecord& record, const OwnedThen& then, const Turn& turn);
    // `done` gets whether a suspended task has to run, because its turn has come.
    void probe(const TaskHoldRecord& record, const OwnedDone& done, const Turn& turn);

    // If the record is closed, `done` follows the first delivery.
    void store(const TaskHoldRecord& record, HoldWrite how, const OwnedDone& done,
               const Turn& turn);
    // Settles with 0, unless the reservation has no record (I1).
    void cancel(TaskHoldRecord record, const OwnedDone& done, const Turn& turn);

    // According to this node's replica.
    [[nodiscard]] bool may_be_open(const TaskHoldRecord& record, const Turn& turn);

    // Whether a visit would end a hold.
    [[nodiscard]] bool ends_with(const Possession& owned, OwnerState owner, const Turn& turn);
    // An Owners::Visit.
    bool visit(const Possession& owned, OwnerState owner, const Turn& turn);

    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    struct Known {
        Possession owned;
        BootTime changed_at{};
        BootTime kept_at{};     // when this voter last made the granting node keep it
        bool is_ended = false;  // by this voter, for a dead letter
    };

    // Returns false to delete the record.
    using Edit = std::function<bool(TaskHoldRecord& record)>;
    using Edited =
        std::function<void(const Result<std::optional<TaskHoldRecord>>& own, const Turn& turn)>;

    void on_record(const StrictRecord& stored, BootTime now);
    [[nodiscard]] std::optional<TaskHoldRecord> replica(const std::string& name, const Turn& turn);
    // Does nothing to a record that is closed or belongs to a later run.
    void edit(const TaskHoldRecord& record, Edit change, Edited then, const Turn& turn);
    void ask_now(const HoldRequest& request, const OwnedThen& then);
    void await_turn(const HoldRequest& request, const OwnedThen& then, const Turn& turn);
    void on_refused(const HoldRequest& request, const Result<ReserveOutcome>& outcome,
                    const OwnedThen& then, const Turn& turn);
    void on_granted(const HoldRequest& request, const OwnedThen& then);
    void refuse(const HoldRequest& request, const Error& error, const OwnedThen& then,
                const Turn& turn);
    void deliver(const TaskHoldRecord& record, const OwnedDone& done);
    // These do nothing if the record has changed since.
    void close(const TaskHoldRecord& seen, std::optional<LimitAmount> spent, const Turn& turn);
    void erase(const TaskHoldRecord& record, const Turn& turn);

    Owners& owners_;
    ServiceCalls& calls_;
    HoldQueue queue_;
    StrictRecords records_;
    StepTimers deliveries_;
    std::map<std::string, Known> known_;
};

}  // namespace starling::node
