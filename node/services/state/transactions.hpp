// Coordinates the transactions and the latest snapshots of local clients
// (docs/internals/design/transactions.md).
//
//   in line ──> lock every key ──> commit in the slot ──> replicate, respond ──> release
//      ^            └─ an older transaction holds one, or a voter has aborted it ─┐
//      └───────────────────────────────── release ────────────────────────────────┘
//
// Invariants:
//   I1  A commit succeeds only if every intent has stood since it was placed.
//   I2  A slot serves one attempt at a time, and the next only after a commit is complete.
//   I3  The id is looked up while all keys are locked, so a transaction commits once under it.
//   I4  Every call is answered once. Only a commit without a result is `unknown`.
//
// Not thread safe.
#pragma once

#include "base/invariants.hpp"
#include "node/services/state/abandoned_intents.hpp"
#include "node/services/state/strict_keys.hpp"

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

class Transactions {
public:
    using Read = std::function<Result<EntryPage>(const Turn& turn)>;

    static constexpr std::size_t runs_max = 1024;

    Transactions(const Cores& cores, StrictKeys& strict, StateSteps& steps);

    void write(CallId call, const WriteAsk& ask, const Turn& turn);

    // `local` reads the keys from the store. The response is one that it made while it was current.
    void read(CallId call, const GetManyAsk& ask, Read local, const Turn& turn);

    void on_call_ended(CallId call) { unanswered_.erase(call); }

    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    [[nodiscard]] bool is_busy() const { return runs_ > 0; }

    void check(Invariants& found) const;

private:
    friend struct Tamper<Transactions>;

    using Ends = IntentCalls::Ends;
    using Place = std::pair<std::uint64_t, CallId>;  // the oldest first; 0 while it runs

    struct Run {
        CallId call;
        quorum::Commit commit;
        BootTime deadline;
        std::uint64_t since_ms = 0;
        std::vector<quorum::Edit> edits{};
        std::string id{};  // as the client gave it
        Read local{};
        std::optional<Result<EntryPage>> page{};
        Ends locked{};
        unsigned tries = 0;
        unsigned aborts = 0;
    };

    using RunPtr = std::shared_ptr<Run>;

    struct Slot {
        quorum::AttemptId last;
        BootTime written;
    };

    void begin(const RunPtr& run, const Turn& turn);
    void line_up(const RunPtr& run, const Turn& turn);
    [[nodiscard]] bool ends_locally(const Run& run, const Turn& turn);
    [[nodiscard]] bool is_repeated(const Run& run, const Turn& turn);
    void take_slot(const RunPtr& run, const Turn& turn);
    void lock(const RunPtr& run, const Slot& slot, const Turn& turn);
    void on_locked(const RunPtr& run, const Slot& slot, const Turn& turn);
    void read_locked(const RunPtr& run, const Slot& slot, const Turn& turn);
    void decide(const RunPtr& run, const Turn& turn);
    void on_decided(const RunPtr& run, const quorum::CallEnded& decided, const Turn& turn);
    void give_up(const RunPtr& run, const std::optional<Slot>& slot, const Turn& turn);
    void end(const Run& run);

    [[nodiscard]] std::uint64_t live_version(const std::string& key, const Turn& turn);
    [[nodiscard]] Error error_of(const Run& run, quorum::Reason reason) const;
    void fail(const Run& run, Error error, const Turn& turn);
    template <class T>
    void answer(CallId call, const Result<T>& result, const Turn& turn);

    crdt::Store& store_;
    const quorum::Registers& registers_;
    const StandingRules& rules_;
    const WriteHooks& hooks_;
    ServiceCalls& services_;
    StrictKeys& strict_;
    IntentCalls calls_;
    Commits commits_;
    AbandonedIntents abandoned_;
    std::set<CallId> unanswered_;
    std::map<std::string, std::set<Place>> lines_;
    std::vector<Slot> slots_;  // that are free
    std::uint64_t last_slot_ = 0;
    std::size_t runs_ = 0;
    std::size_t unlocked_reads_ = 0;  // snapshots that are not in line, and may never need to be
};

}  // namespace starling::node
