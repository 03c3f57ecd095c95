// Serves the local programs that offer tasks and ask about them. WorkerService has the other side.
//
//   offer ──> acknowledged ──(wait)──> finished          bids ──> one round of quotes ──> a table
//   show, list, cancel, watch ──> the custodians are asked ──> partial if some did not answer
//
// Invariants:
//   I1  Every call is answered once, an offer that waits twice, and a watch until its task ends.
//   I2  While an offer made within a task waits, that task lends its slot and its permit. It gets
//       the result of its last wait once it has the permit back.
//   I3  An offer that waits gets the result once this node has the state that the worker's node had
//       seen (node/kit/position.hpp).
//   I4  An offer with a malformed `require` or `prefer`, or a payload that breaks its contract, is
//       refused before anything is stored.
//   I5  Of the offers in a cycle of tasks that wait for each other, one ends with `deadlock`.
//   I6  An offer without a key is not recorded while this node hears none of its other replicas.
//       Its caller could not repeat it, and the task would run at some time after the partition.
//
// Not thread safe.
#pragma once

#include "auction/auctions.hpp"
#include "node/calls/costs.hpp"
#include "node/calls/work.hpp"
#include "node/kit/position.hpp"
#include "node/kit/service.hpp"
#include "node/kit/turn.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/gates/permits.hpp"
#include "node/services/tasks/deadlock_search.hpp"
#include "node/services/tasks/offer_rules.hpp"
#include "node/services/tasks/ordered_offers.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

class TaskService final : public Service {
public:
    using Asks = TaskAsks;

    explicit TaskService(const Cores& cores)
        : auctions_(cores.auctions),
          tasks_(cores.auctions.offers()),
          workers_(cores.auctions.workers()),
          rules_(cores.rules),
          calls_(cores.calls),
          decisions_(cores.decisions),
          causes_(cores.causes),
          permits_(cores.permits),
          gossip_(cores.gossip),
          mesh_(cores.setup.genesis.mesh_id().hex()),
          mesh_number_(cores.setup.genesis.mesh_id().prefix()),
          here_(cores.store),
          deadlocks_(cores),
          ordered_(cores, std::bind_front(&TaskService::tell_acknowledged, this)) {}

    void on(CallId call, const TaskOfferAsk& ask, const Turn& turn);
    void on(CallId call, const TaskListAsk& ask, const Turn& turn);
    void on(CallId call, const TaskShowAsk& ask, const Turn& turn);
    void on(CallId call, const TaskCancelAsk& ask, const Turn& turn);
    void on(CallId call, const DeadLetterListAsk& ask, const Turn& turn);
    void on(CallId call, const DeadLetterShowAsk& ask, const Turn& turn);
    void on(CallId call, const DeadLetterRequeueAsk& ask, const Turn& turn);
    void on(CallId call, const DeadLetterDropAsk& ask, const Turn& turn);
    void on(CallId call, const BidsAsk& ask, const Turn& turn);
    void on(CallId call, const TaskWatchAsk& ask, const Turn& turn);
    void on(CallId call, const TaskPeekAsk& ask, const Turn& turn);
    void on(CallId call, const OutputPlaceAsk& ask, const Turn& turn);
    void on(CallId call, const TaskStepAsk& ask, const Turn& turn);
    void on(CallId call, const TaskReplayAsk& ask, const Turn& turn);
    void on(CallId call, const SubtaskResumeAsk& ask, const Turn& turn);
    void on(CallId call, const SpendingAsk& ask, const Turn& turn);
    void on_call_ended(CallId call) override;

    // Tells programs what the auctions did since the last call.
    void on_tick(const Turn& turn) override;

    [[nodiscard]] std::optional<BootTime> next_deadline() const override;

    // From the acknowledgement to the first award.
    [[nodiscard]] const std::vector<std::uint64_t>& award_counts() const { return awards_; }

    // The two parts of that time: the wait for a free worker, and the rest.
    [[nodiscard]] const std::vector<std::uint64_t>& queue_counts() const { return queue_times_; }

    [[nodiscard]] const std::vector<std::uint64_t>& auction_counts() const {
        return auction_times_;
    }

    [[nodiscard]] WakeOn wakes_on() const override {
        return WakeOn::auctions | WakeOn::any_input_before_deadline |
               any_input_if(!offers_.empty() || !held_ends_.empty());
    }

private:
    enum class Wanted : std::uint8_t {
        task,
        dead_letter,
        requeue,
        step,
        replay,
        drop,
        reason,
        watch,
        cancel,
        peek,
        output,
        spending,
        handlers
    };

    struct Offer {
        std::string skill;
        std::string key;
        bool waits = false;
        bool acknowledged = false;
        TaskId task{};
        std::optional<BootTime> until{};  // its caller waits so long
        std::optional<CallId> loan{};     // its SlotLendAsk
        TaskId waiter{};                  // the running task whose handler waits in this call
        // Until it is known whether the offer meets a dead letter; null if that does not matter.
        std::shared_ptr<const OfferTerms> terms{};
        // It has joined a task of this node, which a successor may have dead-lettered.
        bool may_be_displaced = false;
        std::uint64_t discarded_steps = 0;
    };

    struct CutOffOffer {
        TaskOfferAsk ask;
        CallContext context;
        BootTime until{};
    };

    // A call that names a task which has not been found yet.
    struct Lookup {
        std::string word;
        std::string reason;       // of a cancellation
        bool may_be_key = false;  // the word is being tried as an id
        bool shelves = false;     // the cancellation does
        bool may_be_id = false;   // too few nodes responded when it was tried as an id
    };

    struct Watching {
        bool streams = false;
        TaskId task{};       // zero until it is found
        std::string word{};  // that names it
        std::optional<BootTime> until{};
        bool awaits_end = false;  // the auctions will report it
        Duration pause{};
        Bytes last_sent{};
        std::optional<TaskId> waiter{};  // the task whose handler waits in this call
        bool is_listed = false;          // among the waits of that task
    };

    // A call that waits for the step log of its task.
    struct Details {
        auction::Shown shown;
        Wanted wanted{};
        std::string step{};
    };

    struct Listing {
        std::optional<TaskState> state;
    };

    void tell_finished(const Turn& turn);
    void tell_end(const auction::Finished& finished, bool behind, const Turn& turn);
    void tell_cancelled(const Turn& turn);
    void tell_shown(const Turn& turn);
    void tell_listed(const Turn& turn);
    void requeue(CallId call, const auction::DeadLetter& letter, const Turn& turn);
    void list(CallId call, const TaskQuery& query, auction::ListFilter filter, const Turn& turn);

    void tell_bids(const Turn& turn);
    [[nodiscard]] std::optional<Error> refusal_without_quorum() const;
    [[nodiscard]] TaskId task_of_key(const std::string& key) const;

    // These answer the call themselves if they return nothing or false.
    [[nodiscard]] std::optional<auction::TaskSpec> checked_spec(CallId call, const TaskOffer& offer,
                                                                const Turn& turn);
    [[nodiscard]] std::optional<TaskId> begin_lookup(CallId call, const std::string& word,
                                                     std::string reason, const Turn& turn);
    bool show(CallId call, const std::string& word, Wanted wanted, const Turn& turn);
    bool ask_custodians(CallId call, const TaskId& task, Wanted wanted, const Turn& turn);

    // These have answered or repeated the call if they return true.
    [[nodiscard]] bool refuses_offer(CallId call, const std::string& skill, const Value& payload,
                                     const Turn& turn);
    [[nodiscard]] bool continues_lookup(CallId call, Wanted wanted, bool partial, const Turn& turn);

    // task_watches.cpp
    void end_watch(CallId call);
    [[nodiscard]] bool looks_again(CallId call, bool partial, BootTime now);
    void poll_watches(const Turn& turn);
    void on_watched_end(CallId call, const Turn& turn);
    void tell_watched(const auction::Shown& shown, const Turn& turn);

    // task_details.cpp
    void read_details(Details details, const Turn& turn);
    void read_replay(auction::Shown shown, const Turn& turn);
    void tell_details(const Details& details, const auction::LogEntries& whole, const Turn& turn);
    static void tell_output_place(const auction::Shown& shown, const Turn& turn);
    void tell_peeked(const auction::Shown& shown, const Turn& turn);
    void tell_read_details(const Turn& turn);

    // task_spending.cpp
    void tell_spending(const auction::Shown& shown, const Turn& turn) const;

    // task_waits.cpp
    [[nodiscard]] bool hears_no_replica() const;
    [[nodiscard]] bool awaits_replicas(CallId call, const TaskOfferAsk& ask, const Turn& turn);
    void retry_cut_off(const Turn& turn);
    void on_acknowledged(auction::Acknowledged acknowledged, const Turn& turn);
    void on_offer_shown(CallId call, const auction::Shown& shown, const Turn& turn);
    void apply_terms(CallId call, const OfferTerms& terms, const auction::Shown& shown,
                     const Turn& turn);
    void tell_acknowledged(const auction::Acknowledged& acknowledged, TaskInfo info,
                           const Turn& turn);
    void end_deadlocks(const Turn& turn);
    void begin_wait(CallId call, const TaskOfferAsk& ask, const TaskId& task, const Turn& turn);
    void end_wait(CallId call);
    [[nodiscard]] bool may_end_wait(CallId call, BootTime now);
    void expire_offers(const Turn& turn);
    void tell_reason(const auction::Shown& shown, const Turn& turn);

    const auction::Auctions& auctions_;
    auction::Offers& tasks_;
    auction::Workers& workers_;
    const StandingRules& rules_;
    ServiceCalls& calls_;
    DecisionMetrics& decisions_;
    CauseLog& causes_;
    Permits& permits_;
    const gossip::Gossip& gossip_;
    std::string mesh_;           // its id
    std::uint64_t mesh_number_;  // the start of its id
    Position here_;
    DeadlockSearch deadlocks_;
    OrderedOffers ordered_;
    BootTime ticked_{};
    std::map<std::uint64_t, Details> details_;  // by the read of their steps
    Early<std::pair<CallId, TaskInfo>> peeked_;
    Early<auction::Finished> ends_;
    // Ends whose handler waits for its permit, and whether this node is behind.
    std::vector<std::pair<auction::Finished, bool>> held_ends_;
    std::map<CallId, Offer> offers_;
    std::map<CallId, CutOffOffer> cut_off_;   // I6
    std::map<CallId, CallId> offer_lookups_;  // offers, by the lookup of their task
    std::map<CallId, Wanted> shows_;
    std::map<CallId, Listing> lists_;
    std::set<std::pair<BootTime, CallId>> patience_;  // of offers that wait
    std::map<CallId, Lookup> lookups_;
    std::map<CallId, Watching> watches_;
    Timers<CallId> polls_;
    std::vector<std::uint64_t> awards_ = std::vector<std::uint64_t>(16);
    std::vector<std::uint64_t> queue_times_ = awards_;
    std::vector<std::uint64_t> auction_times_ = awards_;
    std::map<CallId, std::string> named_steps_;  // of calls that have not found their task
};

}  // namespace starling::node
