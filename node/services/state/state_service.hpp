// Serves local programs from the shared state: write, get, list, watch.
//
//   write ──> store ──> answered once durable here
//     │                 copies > 1: once that many nodes hold it, or at the deadline with what is
//     │                 known
//     ├─ strict key ──> agreed first (strict_keys.hpp, transactions.hpp)
//     ├─ with a condition ──> waits for the key's turn (key_turns.hpp)
//     └─ volatile key ──> memory only (volatile_keys.hpp)
//   watch ──> current values, some per turn ──> caught_up ──> every change, as it is delivered
//                                                 └─ once this node has caught up with its mesh
//
// Invariants:
//   I1  A watch misses no change.  Until it is caught up it tells changes only of the keys that it
//       has passed; it comes to the others later.
//   I2  Every write that waits for copies is answered once.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "gossip/gossip.hpp"
#include "node/blobs/blob_writes.hpp"
#include "node/calls/groups.hpp"
#include "node/calls/listings.hpp"
#include "node/calls/policy.hpp"
#include "node/calls/state.hpp"
#include "node/kit/reserved.hpp"
#include "node/kit/service.hpp"
#include "node/kit/turn.hpp"
#include "node/kit/write_hook.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/state/disk_values.hpp"
#include "node/services/state/expiry.hpp"
#include "node/services/state/key_turns.hpp"
#include "node/services/state/overwritten_values.hpp"
#include "node/services/state/state_steps.hpp"
#include "node/services/state/strict_keys.hpp"
#include "node/services/state/transactions.hpp"
#include "node/services/state/volatile_keys.hpp"
#include "node/services/state/watchers.hpp"
#include <starling/diagnosis.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

class StateService final : public Service {
public:
    using Asks = std::tuple<WriteAsk, GetAsk, LatestAsk, ListAsk, WatchAsk, ContestsAsk,
                            PolicyCheckAsk, PrefixesAsk, KeyRuleAsk, GetManyAsk>;
    using Frames = std::tuple<VolatileRows, VolatileAck, TurnWanted, TurnTold>;

    explicit StateService(const Cores& cores)
        : store_(cores.store),
          gossip_(cores.gossip),
          registers_(cores.quorum.registers()),
          verifier_(cores.verifier),
          level_(cores.level),
          rules_(cores.rules),
          hooks_(cores.hooks),
          calls_(cores.calls),
          blobs_(cores.blobs),
          decisions_(cores.decisions),
          steps_(cores),
          disk_(cores),
          strict_(cores, steps_),
          transactions_(cores, strict_, steps_),
          reclaimer_(cores.store, cores.gossip, strict_, cores.clock),
          volatile_(cores),
          turns_(cores),
          overwritten_(cores.store) {}

    void on(CallId call, const WriteAsk& ask, const Turn& turn);
    void on(CallId call, const GetAsk& ask, const Turn& turn);
    void on(CallId call, const LatestAsk& ask, const Turn& turn);
    void on(CallId call, const ListAsk& ask, const Turn& turn);  // state_prefixes.cpp
    void on(CallId call, const WatchAsk& ask, const Turn& turn);
    void on(CallId call, const ContestsAsk& ask, const Turn& turn);  // state_conflicts.cpp
    void on(CallId call, const PolicyCheckAsk& ask, const Turn& turn);
    void on(CallId call, const PrefixesAsk& ask, const Turn& turn);  // state_prefixes.cpp
    void on(CallId call, const KeyRuleAsk& ask, const Turn& turn);
    void on(CallId call, const GetManyAsk& ask, const Turn& turn);
    void on_call_ended(CallId call) override;

    [[nodiscard]] bool is_busy() const override {
        return transactions_.is_busy() || turns_.is_busy();
    }

    void check(Invariants& found) const override { transactions_.check(found); }

    template <class Frame>
    void on(const NodeId& from, const Frame& frame, const Turn& turn) {
        (void)policy(turn);  // the newest counts
        volatile_.on(from, frame, turn);
    }

    void on(const NodeId& from, const TurnWanted& frame, const Turn& turn) {
        turns_.on(from, frame, turn);
    }

    void on(const NodeId& from, const TurnTold& frame, const Turn& turn) {
        turns_.on(from, frame, turn);
    }

    void on_member(const gossip::MemberChange& change, const Turn& /*turn*/) override {
        volatile_.on_member(change);
    }

    // Whether the write must wait in BlobWrites, and what it needs there (disk_values.hpp).
    [[nodiscard]] bool uses_disk(const WriteAsk& ask, const Turn& turn);
    [[nodiscard]] BlobWrites::Needs prepare(const WriteAsk& ask, bool may_store, const Turn& turn);

    // Tells watchers and waiting writers what the store did since the last call.
    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;
    void measure(Metrics& metrics) const override;

    // Whether rules say who may change what under the key, or what its value looks like.
    [[nodiscard]] bool has_rules(std::string_view key, const Turn& turn) {
        (void)policy(turn);  // the newest counts
        return rules_.guard(key) || key.starts_with(contract_prefix);
    }

    // How long ago all whom this node observes last showed equal state roots; nothing until this
    // node has caught up with its mesh.
    [[nodiscard]] std::optional<Duration> as_of(BootTime now) const;

    // The values under the key; under a strict one only the agreed one.
    [[nodiscard]] std::vector<crdt::View> read(const std::string& key, const Turn& turn);

    // Adds a warning if values that lost a conflict have been overwritten.
    void find_overwritten(std::vector<Finding>& found) const;  // state_conflicts.cpp

    // From the commit at the writer to the change here, by the wall clocks.
    [[nodiscard]] const std::vector<std::uint64_t>& staleness_counts() const { return staleness_; }

    [[nodiscard]] WakeOn wakes_on() const override {
        return WakeOn::store | WakeOn::quorum | WakeOn::any_input_before_deadline;
    }

private:
    friend struct Tamper<StateService>;

    struct Waiting {
        CallId call;
        std::string version;
        std::uint64_t wanted = 0;
        BootTime deadline{};
        std::optional<GroupSeenAsk> seen;
    };

    // The rules as this node has them.
    [[nodiscard]] const Policy& policy(const Turn& turn);
    // The stored and the volatile values of at least `range.max` keys, unless there are fewer.
    [[nodiscard]] std::vector<crdt::View> list(const ListAsk& range, const Turn& turn);
    // The values of the first key after `after` that a listing shows; empty if there is none.
    [[nodiscard]] std::vector<crdt::View> next_listed(const std::string& prefix, std::string after,
                                                      const Turn& turn);
    [[nodiscard]] Entry entry(const crdt::View& view, const Turn& turn);

    [[nodiscard]] std::optional<Contest> contest_at(const std::string& key, const Turn& turn);

    // What the rules refuse before a majority is asked.
    [[nodiscard]] std::optional<Error> refusal_of(const WriteAsk& ask, const Turn& turn);
    // Of a new policy, which then replaces only the one by which it was judged.
    [[nodiscard]] std::optional<Error> fault_in_policy(WriteAsk& ask, const Turn& turn);
    [[nodiscard]] std::optional<Error> foreign_policy(const WriteAsk& ask) const;
    // Of a new version of a contract, which gets the level of the last one if it has none.
    [[nodiscard]] std::optional<Error> fault_in_contract(WriteStep& step, const Turn& turn);
    // The first value that breaks its contract.
    [[nodiscard]] std::optional<Error> broken_contract(
        const std::vector<WriteStep>& steps, const std::vector<crdt::Operation>& operations) const;
    [[nodiscard]] std::uint32_t copies_of_events() const;
    // The first key that shows no value of the version that its step expects.
    [[nodiscard]] std::optional<Error> changed_meanwhile(const std::vector<WriteStep>& steps,
                                                         const Turn& turn);
    // Applies the steps to the current values of their keys, if the rules allow it.
    [[nodiscard]] Result<std::vector<crdt::Operation>> operations_of(const WriteAsk& ask,
                                                                     const Turn& turn);
    [[nodiscard]] Result<crdt::Operation> operation_for(const WriteStep& step,
                                                        std::span<const crdt::Operation> earlier,
                                                        const Turn& turn);
    void write_shared(CallId call, const WriteAsk& ask, const Turn& turn);
    // `version`: what the program is told, if not that of the write itself.
    void write(std::optional<CallId> call, std::vector<crdt::Operation> operations,
               const WriteOptions& options, const std::string& version, const Turn& turn);
    [[nodiscard]] std::optional<GroupSeenAsk> notice_of(
        const std::vector<crdt::Operation>& operations) const;
    void tell_written(const Waiting& writer, std::uint64_t copies, const Turn& turn);
    void write_agreed(AgreedCopy copy, const Turn& turn);
    void tell_changes(const Turn& turn);
    // Gives the key as readers see it, if the rules made something else of concurrent values.
    [[nodiscard]] std::optional<crdt::View> count_change(const crdt::Change& change,
                                                         const Turn& turn);
    void tell_change(const crdt::Change& change, const std::optional<crdt::View>& view,
                     const Turn& turn, std::span<const crdt::Change> later = {});
    void tell_current(const Turn& turn);
    void seek_copies(const Turn& turn);
    void tell_copies(const Turn& turn);
    void give_up_copies(const Turn& turn);
    // The store forgets a write for which nobody waits any more.
    template <class Ends>
    void end_waits(Ends ends);

    crdt::Store& store_;
    const gossip::Gossip& gossip_;
    const quorum::Registers& registers_;
    const Verifier& verifier_;
    const MeshLevel& level_;
    StandingRules& rules_;
    const WriteHooks& hooks_;
    ServiceCalls& calls_;
    Blobs& blobs_;
    DecisionMetrics& decisions_;
    StateSteps steps_;
    DiskValues disk_;
    StrictKeys strict_;
    Transactions transactions_;
    Reclaimer reclaimer_;
    VolatileKeys volatile_;
    KeyTurns turns_;
    OverwrittenValues overwritten_;
    Watchers watchers_;
    std::multimap<std::uint64_t, Waiting>
        waiting_;                         // by counter of the write, which may be repeated
    std::map<CallId, CallId> notifying_;  // publishers that wait for groups, and their inner calls
    std::vector<std::uint64_t> staleness_ = std::vector<std::uint64_t>(16);
    std::uint64_t changes_ = 0;
    std::uint64_t conflicts_settled_ = 0;
    std::uint64_t conflicts_listed_ = 0;
};

}  // namespace starling::node
