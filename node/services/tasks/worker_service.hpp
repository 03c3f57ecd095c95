// Serves the local programs that work on tasks. WorkerSlots tracks their slots, and
// worker_bids.hpp handles their bids.
//
//   serve ──> bid request ──> bid          serve ──> assignment ──> finish | fail | decline
//   an assignment that no longer counts ──> its worker gets a stop notice
//   finish ──> the result is stored and sent ──> accepted | refused | unknown after 5 s or more
//
// Invariants:
//   I1  A finish succeeds only after a majority of the task's custodians has accepted it.
//   I2  A worker gets a task once this node has the state that the offering node had seen
//       (node/kit/position.hpp).
//   I3  A task whose payload breaks its contract reaches no handler, and a result that breaks its
//       contract fails the attempt.
//   I4  A handler of a limited skill starts only with a permit, and one of a paused skill never.
//   I5  The result of a task with a check is not reported: the task is suspended on that check.
//   I6  An assignment or a bid request that waits for a large value delays no other task.
//
// Not thread safe.
#pragma once

#include "auction/auctions.hpp"
#include "base/blob_ref.hpp"
#include "node/calls/work.hpp"
#include "node/kit/activity.hpp"
#include "node/kit/decision_metrics.hpp"
#include "node/kit/position.hpp"
#include "node/kit/service.hpp"
#include "node/kit/turn.hpp"
#include "node/kit/write_hook.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/gates/permits.hpp"
#include "node/services/tasks/call_history.hpp"
#include "node/services/tasks/worker_slots.hpp"

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

class WorkerService final : public Service {
public:
    using Asks = WorkerAsks;

    explicit WorkerService(const Cores& cores)
        : auctions_(cores.auctions),
          workers_(cores.auctions.workers()),
          rules_(cores.rules),
          causes_(cores.causes),
          activity_(cores.decisions.activity()),
          blobs_(cores.blobs),
          calls_(cores.calls),
          permits_(cores.permits),
          node_name_(cores.setup.name),
          mesh_(cores.setup.genesis.mesh_id().hex()),
          hooks_(cores.hooks),
          here_(cores.store),
          slots_(workers_) {}

    void on(CallId call, const TaskServeAsk& ask, const Turn& turn);
    void on(CallId call, const BidAnswerAsk& ask, const Turn& turn);
    void on(CallId call, const BidAnswersAsk& ask, const Turn& turn);
    void on(CallId call, const TaskFinishAsk& ask, const Turn& turn);
    void on(CallId call, const TaskFailAsk& ask, const Turn& turn);
    void on(CallId call, const TaskFailAndPauseAsk& ask, const Turn& turn);
    void on(CallId call, const TaskDeclineAsk& ask, const Turn& turn);
    void on(CallId call, const TaskHandBackAsk& ask, const Turn& turn);
    void on(CallId call, const TaskProgressAsk& ask, const Turn& turn);
    void on(CallId call, const WorkersDrainAsk& ask, const Turn& turn);
    void on(CallId call, const SlotLendAsk& ask, const Turn& turn);
    void on(CallId call, const PermitYieldAsk& ask, const Turn& turn);
    // The tasks of a serve call that has ended are handed back at the next tick.
    void on_call_ended(CallId call) override;

    // These end the run and answer the call (worker_waits.cpp). REQUIRES: `waits` is not empty.
    void suspend(CallId call, const auction::Award& award, std::vector<auction::Wait> waits,
                 const Turn& turn, bool stops = false);
    void refuse_run(CallId call, const auction::Award& award, Error error, const Turn& turn);
    void end_attempt_late(CallId call, const auction::Award& award, const Turn& turn);

    void publish_diverged(const auction::Award& award, const Divergence& divergence);

    // The report that ends this run has to wait for the voters.
    void await_report(const Award& award, BootTime now);

    // Why the contract of the run's skill refuses this result.
    [[nodiscard]] std::optional<Error> fault_in_result(const auction::Award& award,
                                                       const Value& result) const;

    // A task runs here, or its result is not accepted yet.
    [[nodiscard]] bool is_busy() const override;

    [[nodiscard]] bool has_run_of(const TaskId& task) const {
        return slots_.server_of(task).has_value();
    }

    [[nodiscard]] bool is_serving(CallId call) const { return slots_.is_serving(call); }

    [[nodiscard]] const WorkerSlots& slots() const { return slots_; }

    // The budget for an offer or ask of the task with this id: what the task has left, less a
    // reserve in which it can use the outcome. Empty if it has no deadline, or does not run here.
    [[nodiscard]] std::optional<Duration> budget_under(const std::string& task, BootTime now) const;

    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;

    [[nodiscard]] WakeOn wakes_on() const override {
        return WakeOn::auctions | WakeOn::any_input_before_deadline |
               any_input_if(!permitted_.empty());
    }

private:
    struct Finish {
        CallId call;
        auction::Award award;
        BootTime until;
        AttemptStep attempt{};
        bool is_suspension = false;
        bool is_review = false;
    };

    // A result whose check cannot be offered until the task's payload has been read.
    struct Review {
        CallId call;
        auction::Award award;
        Value result;
        std::optional<BlobRef> payload;
        BootTime since{};
        BootTime looked{};
    };

    struct Arrival {
        auction::Assignment assignment;
        BootTime at{};
    };

    struct Permitted {
        WorkerSlots::Slot slot{};
        auction::Award award{};
        std::optional<Arrival> unstarted{};
        bool behind = false;
    };

    void end_attempt(CallId call, const Award& text, const auction::Fault& fault, const Turn& turn);
    // These record nothing unless a slot runs the award.
    void count_run(const auction::Award& award, bool has_failed, BootTime now);
    void record_failure(const auction::Award& award, std::string_view reason, const Turn& turn);
    AttemptStep record_result(const auction::Award& award, const Value& result, std::size_t bytes,
                              const Turn& turn);
    static void report(CallId call, auction::ReportVerdict verdict, const Turn& turn);
    void tell_assignments(const Turn& turn);
    void tell_assignment(const Arrival& arrival, bool behind, const Turn& turn);
    void add_history(Assignment& told, const auction::Assignment& awarded, Moment now);
    void fail_without_payload(const Turn& turn);
    void tell_stopped(const Turn& turn);
    static void tell_stop(CallId server, const auction::Award& award, TaskStop why,
                          const Turn& turn);
    void await_settlement(Finish finish);
    void tell_settled(const Turn& turn);

    // worker_waits.cpp
    [[nodiscard]] const auction::Profile* profile_of(const auction::Award& award) const;
    void begin_takeover(TaskReplay& replay, const auction::Assignment& awarded,
                        const CallHistory& history, BootTime now);
    [[nodiscard]] bool begins_review(CallId call, const auction::Award& award, const Value& result,
                                     const Turn& turn);
    void read_for_reviews(const Turn& turn);
    void offer_review(const Review& review, Value payload, const Turn& turn);
    void refuse_check(CallId call, const auction::Award& award, Error error, const Turn& turn);
    void publish_stuck();

    // worker_permits.cpp
    void admit(const Arrival& arrival, bool behind, const Turn& turn);
    [[nodiscard]] bool is_gated(const std::string& skill) const;
    void turn_back(const auction::Award& award, std::string reason, const Turn& turn);
    // Returns false if the handler has the task, or needs no permit.
    [[nodiscard]] bool withdraws_unstarted(const auction::Stopped& stopped, const Turn& turn);
    void follow_permits(const Turn& turn);
    void release_permits();

    // These return true if they ended the attempt.
    [[nodiscard]] bool refuses_assignment(const auction::Assignment& assignment, const Turn& turn);
    [[nodiscard]] bool refuses_result(CallId call, const auction::Award& award, const Value& result,
                                      const Turn& turn);

    const auction::Auctions& auctions_;
    auction::Workers& workers_;
    const StandingRules& rules_;
    CauseLog& causes_;
    Activity& activity_;
    Blobs& blobs_;
    ServiceCalls& calls_;
    Permits& permits_;
    std::string node_name_;
    std::string mesh_;  // its id
    const WriteHooks& hooks_;
    Position here_;
    Early<Arrival> assignments_;
    WorkerSlots slots_;
    std::vector<Finish> finishes_;  // by `until`
    std::vector<Review> reviews_;
    std::map<PermitId, Permitted> permitted_;
    std::map<CallId, auction::Award> rejoining_;  // PermitYieldAsks that wait for room
};

}  // namespace starling::node
