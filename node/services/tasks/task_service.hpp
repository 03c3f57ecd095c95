// Serves local programs from the auctions: offers, the ledger, workers.
//
//   offer ──> acknowledged ──(wait)──> finished          serve ──> assignment.. ──> finish | fail
//   show, list, cancel ──> asked of the custodians ──> answered, partial when some kept silent
//   an assignment that counts no more ──> its server is told to stop it
//   finish ──> the result is kept and offered ──> accepted | refused | unknown after 5 s and more
//
// Invariants:
//   I1  Every call is answered once, an offer that waits twice, a serve until its caller goes.
//   I2  A worker of this service has at most one assignment; a serve call has `slots` workers.
//   I3  A finish is told that it counts only when a majority of the task's custodians accepted it.
//   I4  While an offer made within a task waits, a worker more takes tasks in place of the one that
//       runs that task, which only waits.
//   I5  A worker gets a task, and an offer that waits its end, once this node has seen what the
//       other side had seen (node/kit/position.hpp).
//   I6  A task whose payload breaks its contract reaches no worker, and a result that does ends
//       nothing but the attempt.
//
// Not thread safe.
#pragma once

#include "auction/auctions.hpp"
#include "node/calls/work.hpp"
#include "node/kit/position.hpp"
#include "node/kit/service.hpp"
#include "node/kit/turn.hpp"
#include "node/policy/standing_rules.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

class TaskService : public Service {
public:
    using Asks = WorkAsks;

    explicit TaskService(const Cores& cores)
        : auctions_(cores.auctions), rules_(cores.rules), here_(cores.store) {}

    void on(CallId call, const TaskOfferAsk& ask, const Turn& turn);
    void on(CallId call, const TaskListAsk& ask, const Turn& turn);
    void on(CallId call, const TaskShowAsk& ask, const Turn& turn);
    void on(CallId call, const TaskCancelAsk& ask, const Turn& turn);
    void on(CallId call, const TaskServeAsk& ask, const Turn& turn);
    void on(CallId call, const TaskFinishAsk& ask, const Turn& turn);
    void on(CallId call, const TaskFailAsk& ask, const Turn& turn);
    void on(CallId call, const TaskProgressAsk& ask, const Turn& turn);
    void on(CallId call, const DeadLetterListAsk& ask, const Turn& turn);
    void on(CallId call, const DeadLetterShowAsk& ask, const Turn& turn);
    void on(CallId call, const DeadLetterRequeueAsk& ask, const Turn& turn);
    void on(CallId call, const DeadLetterDropAsk& ask, const Turn& turn);
    // The caller is gone: what its workers run is handed back at the next tick.
    void on_call_ended(CallId call);

    // A task runs here, or its result is not accepted yet.
    [[nodiscard]] bool is_busy() const;

    [[nodiscard]] bool is_serving(CallId call) const { return skills_.contains(call); }

    // Tells programs what the auctions did since the last call.
    void on_tick(const Turn& turn);

    // When the oldest finish that waits is answered without news.
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    // From the acknowledgement to the first award.
    [[nodiscard]] const std::vector<std::uint64_t>& award_counts() const { return awards_; }

private:
    enum class Wanted : std::uint8_t { task, dead_letter, requeue, drop, reason };

    struct Offer {
        std::string skill;
        std::string key;
        bool waits = false;
        bool acknowledged = false;
        TaskId task{};
        std::optional<BootTime> until{};  // its caller waits so long
        std::optional<auction::WorkerId> lent{};
    };

    struct Busy {
        TaskId task;
        std::string skill;
    };

    struct Finish {
        CallId call;
        auction::Award award;
        BootTime until;
    };

    struct Listing {
        std::optional<TaskState> state;
    };

    void tell_acknowledged(const Turn& turn);
    void tell_finished(const Turn& turn);
    void tell_end(const auction::Finished& finished, bool behind, const Turn& turn);
    void tell_cancelled(const Turn& turn);
    void tell_shown(const Turn& turn);
    void tell_listed(const Turn& turn);
    void requeue(CallId call, const auction::DeadLetter& letter, const Turn& turn);
    void tell_assignments(const Turn& turn);
    void tell_assignment(const auction::Assignment& assignment, bool behind, const Turn& turn);
    void tell_stopped(const Turn& turn);
    void tell_settled(const Turn& turn);
    void expire_finishes(const Turn& turn);
    void report(CallId call, auction::ReportVerdict verdict, const Turn& turn);
    void show(CallId call, const std::string& id, Wanted wanted, const Turn& turn);
    void list(CallId call, const TaskQuery& query, auction::ListFilter filter, const Turn& turn);

    // task_contracts.cpp: true: it is answered, or has ended
    [[nodiscard]] bool refuses_offer(CallId call, const std::string& skill, const Value& payload,
                                     const Turn& turn);
    [[nodiscard]] bool refuses_assignment(const auction::Assignment& assignment, const Turn& turn);
    [[nodiscard]] bool refuses_result(CallId call, const auction::Award& award, const Value& result,
                                      const Turn& turn);

    // task_waits.cpp
    void begin_wait(CallId call, const TaskOfferAsk& ask, const TaskId& task, const Turn& turn);
    void end_wait(CallId call);
    void lend_slot(CallId call, const std::string& within, const Turn& turn);
    void take_back(auction::WorkerId lent);
    [[nodiscard]] auction::Afterwards free_worker(const TaskId& task);
    void expire_offers(const Turn& turn);
    void tell_reason(const auction::Shown& shown, const Turn& turn);

    auction::Auctions& auctions_;
    const StandingRules& rules_;
    Position here_;
    Early<auction::Assignment> assignments_;
    Early<auction::Finished> ends_;
    std::map<CallId, Offer> offers_;
    std::map<CallId, Wanted> shows_;
    std::map<CallId, Listing> lists_;
    std::map<auction::WorkerId, CallId> workers_;
    std::map<CallId, std::vector<std::string>> skills_;  // of serve calls
    std::map<auction::WorkerId, Busy> busy_;             // with what, as it was assigned last
    std::set<auction::WorkerId> returning_;              // lent, and go when they are free
    std::set<std::pair<BootTime, CallId>> patience_;     // of offers that wait
    std::vector<auction::WorkerId> gone_;
    std::vector<Finish> finishes_;  // by `until`
    std::uint64_t last_worker_ = 0;
    std::vector<std::uint64_t> awards_ = std::vector<std::uint64_t>(16);
};

}  // namespace starling::node
