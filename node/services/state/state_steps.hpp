// Records the steps of writes, events, messages and conflicts.
//
// Invariants:
//   I1  Each operation is one step, which the node that wrote it records. Any node can derive its
//       id from the version of the value or the event. If another node writes a key that a handler
//       has committed, and does not know that handler, the handler's node records the step too.
//   I2  The records of services, receipts and other reserved events and expiries have no steps.
//   I3  StrictKeys records the deletion of a strict key, because its copy may lack the author.
//   I4  The steps of a transaction with several effects name its step as a further cause.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "node/calls/state.hpp"
#include "node/kit/service.hpp"
#include "node/kit/write_hook.hpp"
#include "quorum/intent.hpp"

#include <map>
#include <span>
#include <string>

namespace starling::node {

class StateSteps {
public:
    explicit StateSteps(const Cores& cores)
        : causes_(cores.causes), store_(cores.store), hooks_(cores.hooks) {}

    // The events of a write. `first` is what the store's next dot was before it.
    void on_written(const WriteAsk& ask, const crdt::Dot& first, const Turn& turn,
                    StepId transaction = 0);

    void on_change(const crdt::Change& change, const Turn& turn);

    // The removal of a strict key leaves no record that could name its author.
    void on_strict_erase(const std::string& key, std::uint64_t version, const WriteOptions& options,
                         Moment now, StepId transaction = 0);

    // I4. Records a transaction that changes these keys. Returns its step, or 0 if it needs none.
    [[nodiscard]] StepId on_transaction(const quorum::Commit& commit,
                                        std::span<const std::string> keys, Moment now);
    // The operations from `first` up to the store's next dot belong to this transaction.
    void on_committed(StepId transaction, const crdt::Dot& first);

private:
    void record_event(const WriteStep& step, const WriteOptions& options, const crdt::Dot& dot,
                      StepId transaction, const Turn& turn);
    [[nodiscard]] Cause handler_of(const crdt::Change& change) const;
    void record_write(const crdt::Change& change, const Cause& handler, const Turn& turn);
    void record_conflict(const crdt::View& view, const Turn& turn);

    CauseLog& causes_;
    const crdt::Store& store_;
    WriteHooks& hooks_;
    std::map<std::uint64_t, StepId> transactions_;  // by the counter of a change that is to come
};

}  // namespace starling::node
