// What a voter does for tasks that have no worker or coordinator to do it.
//
//   due task ──its parent has ended──> cancelled, or shelved (auction/task/subtasks.hpp)
//        ├────suspended──> each wait is tested ──> woken, or left as it is (wakeup_rules.hpp)
//        └────ended──> its open questions are withdrawn, and what it owns is ended
//
// Invariants:
//   I1  Every duty may be done twice, and by several voters at once.
//   I2  A task is woken once this node has the state that its last run had seen, so that the next
//       run sees that state and the state of the news that woke it.
//   I3  Only a majority of the voters can show that a task does not exist.
//
// Not thread safe.
#pragma once

#include "node/kit/position.hpp"
#include "node/kit/write_hook.hpp"
#include "node/services/steps/owned_waits.hpp"

#include <memory>
#include <optional>
#include <vector>

namespace starling::node {

class VoterDuties {
public:
    VoterDuties(const Cores& cores, WaitProbes& probes, OwnedWaits& owned)
        : duties_(cores.auctions.duties()),
          store_(cores.store),
          calls_(cores.calls),
          queues_(cores.hooks.orders),
          probes_(probes),
          owned_(owned),
          here_(cores.store) {}

    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    struct Look {
        auction::Custody task;
        std::vector<Probed> probed{};
        std::size_t awaited = 0;
        auction::Wakeup wakeup{};
    };

    using LookPtr = std::shared_ptr<Look>;

    [[nodiscard]] std::size_t room() const;
    void look_for_parent(const LookPtr& look, const Turn& turn);
    void cancel_orphan(const LookPtr& look);
    void test_waits(const LookPtr& look, const Turn& turn);
    // Nothing, unless the task is the victim of a deadlock.
    [[nodiscard]] std::optional<auction::Wakeup> end_of_deadlock(const auction::Custody& task,
                                                                 BootTime now) const;
    void decide(const LookPtr& look, const Turn& turn);
    void withdraw_questions(const LookPtr& look);
    // Ends the look, and makes its task due again after `retry`.
    void end(const Look& look, std::optional<Duration> retry, const Turn& turn);

    auction::Duties& duties_;
    const crdt::Store& store_;
    ServiceCalls& calls_;
    const OrderHook& queues_;
    WaitProbes& probes_;
    OwnedWaits& owned_;
    Position here_;
    std::size_t looks_ = 0;  // under way
    Early<LookPtr> decided_;
};

}  // namespace starling::node
