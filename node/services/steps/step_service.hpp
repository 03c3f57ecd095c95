// Records the steps of local handlers and follows their waits (starling/task_wait.hpp). On a voter
// it also wakes suspended tasks (voter_duties.hpp).
//
//   open ──> the opening is confirmed ──> the question is asked, the subtask offered ──> open
//   open ──its end is found──> the result is confirmed ──> the calls that await it are answered
//
// Invariants:
//   I1  A handler learns of a step or the end of a wait only after a majority has recorded it.
//   I2  A question or subtask is recorded before it exists, so every run finds the same one.
//   I3  A task is suspended only on questions and subtasks that exist.
//   I4  Every call is answered, with `counts` false if the run is over first.
//   I5  No call begins, and no run is suspended, before its urgent choices are stored and its
//       given-up waits are released (choice_rules.hpp).
//
// Not thread safe.
#pragma once

#include "node/kit/position.hpp"
#include "node/services/gates/permits.hpp"
#include "node/services/steps/block_choices.hpp"
#include "node/services/steps/closing_steps.hpp"
#include "node/services/steps/run_steps.hpp"
#include "node/services/steps/step_receipts.hpp"
#include "node/services/steps/voter_duties.hpp"

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

namespace starling::node {

class StepService final : public Service {
public:
    using Asks = std::tuple<StepRecordAsk, TaskSaveAsk, WaitOpenAsk, WaitsAwaitAsk, CallsBeginAsk,
                            TaskLocksAsk, UsageReportAsk, TaskChargeAsk, StoppedSettleAsk>;

    // Gets the waits on which the run is to be suspended: none if it is over.
    using Suspend = std::function<void(const auction::Award& award,
                                       Result<std::vector<auction::Wait>> waits, const Turn& turn)>;

    explicit StepService(const Cores& cores);

    void on(CallId call, const CallsBeginAsk& ask, const Turn& turn);
    void on(CallId call, const StepRecordAsk& ask, const Turn& turn);
    void on(CallId call, const TaskSaveAsk& ask, const Turn& turn);
    void on(CallId call, const WaitOpenAsk& ask, const Turn& turn);
    void on(CallId call, const WaitsAwaitAsk& ask, const Turn& turn);
    void on(CallId call, const UsageReportAsk& ask, const Turn& turn);  // run_spending.cpp
    void on(CallId call, const TaskChargeAsk& ask, const Turn& turn);
    void on(CallId call, const StoppedSettleAsk& ask, const Turn& turn);
    // The worker service ends the run. This answers the call only if its award is malformed.
    void prepare(CallId call, const TaskSuspendAsk& ask, const Suspend& suspend, const Turn& turn);
    // Writes the last choices of a run, and its failure if it has one. The worker service then ends
    // the run, and the auctions report that once these are stored.
    void prepare_end(const Award& award, const std::optional<RunChoices>& choices,
                     std::optional<FailureTrace> failure, const Turn& turn, bool declines = false);

    // Null if the run is over, or cannot have steps.
    [[nodiscard]] RunSteps* run_of(const auction::Award& award, const Turn& turn) {
        return run_for(award, turn).value_or(nullptr);
    }

    // The log of a task that ends is not read again, so its settlements must be applied first.
    // Returns the run, which has taken the choices, if its report has to wait for when_ready().
    // `passes_on`: the handler postpones the task, or declines it for good.
    [[nodiscard]] RunSteps* end_blocks(const Award& award, const std::optional<RunChoices>& choices,
                                       bool passes_on, const Turn& turn);
    // I5. `then` gets null if the run is over, and a turn with the context of this one.
    void when_ready(RunSteps& run, std::function<void(RunSteps* run, const Turn& turn)> then,
                    const Turn& turn);
    void on_call_ended(CallId call) override;

    void drain() override { receipts_.drain(); }

    [[nodiscard]] StepReceipts& receipts() { return receipts_; }

    void on(CallId call, const TaskLocksAsk& ask, const Turn& turn) {
        owned_.list_locks(call, ask, turn);
    }

    bool on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                    const Turn& turn) override {
        return probes_.events.on_fetched(tag, records, turn);
    }

    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;
    void check(Invariants& found) const override;

    [[nodiscard]] WakeOn wakes_on() const override {
        return WakeOn::store | WakeOn::auctions | WakeOn::any_input_before_deadline |
               any_input_if(!awaits_.empty());
    }

private:
    friend struct Tamper<StepService>;

    // A step of a run, which may be over by the time this is used.
    struct Place {
        auction::Award award;
        std::string name;
    };

    using StepKey = std::pair<TaskId, std::string>;

    struct Await {
        auction::Award award;
        std::vector<std::string> names;
        std::optional<CallId> loan{};  // its SlotLendAsk, if the handler is idle
        bool is_rejoining = false;     // a wait has ended, and the handler needs its permit
        bool is_late = false;
    };

    struct Beginning {
        CallsBeginAsk ask;
        std::size_t left = 0;  // its waits that are being opened, and itself
        std::vector<RefusedCall> refused{};
    };

    // step_service.cpp
    // Null: the run is over. Error: needs_key.
    [[nodiscard]] Result<RunSteps*> run_for(const auction::Award& award, const Turn& turn);
    // Takes the choices of the request. It answers the call unless it returns a run.
    template <class Ask>
    [[nodiscard]] RunSteps* run_for(CallId call, const Ask& ask, const Turn& turn);
    [[nodiscard]] std::optional<Error> take_choices(RunSteps& run,
                                                    const std::optional<RunChoices>& sent,
                                                    const Turn& turn);
    void strike_without_choices(RunSteps& run, const std::string& name, const Turn& turn);
    void answer_begin(CallId call, const auction::Award& award,
                      const std::shared_ptr<Beginning>& begun, const Turn& turn);
    [[nodiscard]] RunSteps* find(const auction::Award& award);
    [[nodiscard]] NamedStep* find(const Place& place);
    // Returns the number of the change, which is never confirmed if the run is over.
    std::uint64_t write(RunSteps& run, auction::LogChange change, const Turn& turn);
    static void after(RunSteps& run, std::uint64_t change,
                      std::function<void(bool counts, const Turn& turn)> then, const Turn& turn);
    void end_run(const TaskId& task, const Turn& turn);
    void answer_await(CallId call, const Turn& turn);
    void end_await(CallId call);

    // step_spending.cpp
    [[nodiscard]] RunSteps* counting_or_closing(const auction::Award& award, const Turn& turn);
    void write_spending(RunSteps& run, const Turn& turn);
    // Takes the settlements among the choices of a run that does not know yet that it is over.
    void settle_closing(const Award& award, const std::optional<RunChoices>& choices,
                        const Turn& turn);
    void settle_stopped(const auction::Award& award, const StoppedSettlement& settlement,
                        const Turn& turn);
    void charge(const auction::Award& award, const TaskCharge& charged,
                std::function<void(const Result<Reservation>&, const Turn&)> then);

    // leftovers.cpp
    void note_mark(const RunSteps& run, const std::string& step, const Value& mark);
    void end_discarded(RunSteps& run, const Turn& turn);
    // Returns whether the run has any.
    bool note_unpaid_holds(RunSteps& run, const Turn& turn);
    static void continue_holds(RunSteps& run);

    // step_waits.cpp
    void open(RunSteps& run, const TaskWait& wait, WaitOpened opened, const Turn& turn);
    void open_when_ready(RunSteps& run, const TaskWait& wait, bool has_choices,
                         const WaitOpened& opened, const Turn& turn);
    void test_and_open(RunSteps& run, const TaskWait& wait, const WaitOpened& opened,
                       const Turn& turn);
    void go_on_opening(const Place& place, const Turn& turn);
    void try_earlier_life(const Place& place, const Turn& turn);
    void open_anew(const Place& place, const Turn& turn);
    void offer_subtask(const Place& place);
    void resume_subtask(const Place& place, const Turn& turn);
    void on_resumed(const Place& place, const Result<TaskInfo>& task, const Turn& turn);
    void record_opening(const Place& place, std::uint64_t now_ms, const Turn& turn);
    void start(const Place& place, const Turn& turn);
    void on_started(const Place& place, const std::optional<Error>& fault, const Turn& turn);
    void tell_opened(const Place& place, const std::optional<Error>& fault, const Turn& turn);
    void follow(const Place& place, const Turn& turn);
    void on_followed(const Place& place, Probed probed, const Turn& turn);
    void complete(const Place& place, Probed probed, const Turn& turn);
    void pursue_owned(const Place& place, const Turn& turn);
    void stop_following(const Place& place);
    void discard(const Place& place);
    void give_up(const Place& place, const Turn& turn);
    void release(const Place& place, const Turn& turn);
    void on_timer(const StepKey& key, const Turn& turn);

    auction::Workers& workers_;
    auction::Alarms& alarms_;
    ServiceCalls& calls_;
    const WriteHooks& hooks_;
    Blobs& blobs_;
    Permits& permits_;
    VoterClock& clock_;
    const gossip::Gossip& gossip_;
    Position here_;
    WaitProbes probes_;
    OwnedWaits owned_;
    BlockChoices blocks_{owned_, calls_};
    VoterDuties duties_;
    StepReceipts receipts_;
    ClosingSteps closing_;
    std::map<TaskId, RunSteps> runs_;
    Timers<StepKey> timers_;                                 // of sleeps, timeouts and retries
    std::set<std::pair<std::uint64_t, StepKey>> listeners_;  // waits that are tested, by topic
    std::map<CallId, Await> awaits_;
    Timers<CallId> timeouts_;
    std::set<CallId> answerable_;  // some of these wait for their permit
    bool has_new_answers_ = false;
    BootTime ticked_{};
};

}  // namespace starling::node
