// Completes a committed transaction, for its coordinator or for a voter that takes over.
//
//   replicate(): the id, all values in one section, the events
//   complete():  a quorum of voters has stored that batch ──> the intents are released
//
// Invariants:
//   I1  The batch follows those of the earlier transactions on its keys (follow()).
//   I2  If any intent of a commit is released, its batch is on a quorum of voters. Otherwise the
//       intents and the commit are enough to write it again.
//   I3  Writing a batch again changes no value, and publishes no event twice.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "node/kit/position.hpp"
#include "node/services/state/intent_calls.hpp"
#include "node/services/state/state_steps.hpp"

#include <optional>
#include <string>
#include <vector>

namespace starling::node {

class Commits {
public:
    using Ends = IntentCalls::Ends;
    using Then = IntentCalls::Then;

    static constexpr Duration step_within = std::chrono::seconds{4};

    Commits(const Cores& cores, IntentCalls& calls, StateSteps& steps);

    // Waits until this node has the last transaction of each register.
    void follow(const Ends& registers, BootTime deadline, Then then, const Turn& turn);

    // Returns the last dot of the batch, whose counter is 0 if there was nothing to write.
    // REQUIRES: each of `locked` shows the intent of its key, and follow() has succeeded.
    [[nodiscard]] Result<crdt::Dot> replicate(const quorum::Commit& commit, const Ends& locked,
                                              const Turn& turn);
    void complete(const quorum::Commit& commit, const crdt::Dot& batch, Then then,
                  const Turn& turn);

    // A key whose round is 0 only loses its intent.
    void release(const quorum::Commit& commit, const Bytes& batch, Then then, const Turn& turn);

    // The response to an earlier transaction under the id of this one. Error: id_differs.
    [[nodiscard]] Result<std::optional<Written>> earlier(const quorum::Commit& commit, Moment now);

    [[nodiscard]] static Written written(const Ends& locked);

private:
    [[nodiscard]] std::vector<crdt::Operation> values_of(const quorum::Commit& commit,
                                                         const Ends& locked, StepId step,
                                                         Moment now);
    [[nodiscard]] Result<crdt::Dot> write(std::vector<crdt::Operation> operations,
                                          const quorum::Commit& commit, std::string id,
                                          const Turn& turn);
    [[nodiscard]] std::vector<NodeId> voters_without(const crdt::Dot& batch) const;

    crdt::Store& store_;
    const quorum::Registers& registers_;
    const StandingRules& rules_;
    IntentCalls& calls_;
    StateSteps& steps_;
    Position position_{store_};
};

}  // namespace starling::node
