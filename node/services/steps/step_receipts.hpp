// Keeps the receipts of the calls that local steps make, and writes them into their tasks' logs.
//
//   request ──> sent ──response──> taken ──the step's result──> forgotten
//                 └──────────────────┴──a failure, the run's end, or two seconds──> in the log
//
// Invariants:
//   I1  A step that succeeds within two seconds writes nothing.
//   I2  A receipt enters the log before the failure of its step, and leaves this node only after
//       the write that it stands for is durable.
//   I3  After a call in doubt, its run makes no such call and does not complete the task.
//   I4  Receipts take at most bytes_max of a log. A step that needs more records a gap.
//       Overwrites get receipts in the first quarter only, and are made anew without one.
//   I5  A different write (receipts.hpp) is held until it is no longer different, because branches
//       race. After ten seconds it is in doubt.
//   I6  A step that has returned without a write leaves each run in doubt until that is resolved.
//
// Errors: call_changed, offered_elsewhere, steps_full. Not thread safe.
#pragma once

#include "auction/news.hpp"
#include "node/kit/position.hpp"
#include "node/kit/service.hpp"
#include "node/services/steps/receipts.hpp"
#include <starling/task_choice.hpp>

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

namespace starling::node {

class StepReceipts final : public ReceiptBook {
public:
    static constexpr std::size_t bytes_max = std::size_t{8} * 1024 * 1024;  // of one task

    explicit StepReceipts(const Cores& cores);

    [[nodiscard]] ReceiptVerdict recall(CallId call, const StepContext& step, OnceCall once,
                                        const Turn& turn) override;

    void on_release(CallId call, Release then) override { held_.at(call).then = std::move(then); }

    [[nodiscard]] bool drop_hold(CallId call) override { return held_.erase(call) > 0; }

    void on_answers(const Effects& out, Decoder& decoder) override;

    // Whether the client of a call that recall() has let through still waits for the response.
    [[nodiscard]] bool is_open(CallId call) const { return open_.contains(call); }

    // I3. Null unless the run has stopped.
    [[nodiscard]] const Doubt* doubt_of(const auction::Award& award);
    // Whether the choice only says how a run unwinds that a write has stopped.
    [[nodiscard]] bool is_unwinding(const auction::Award& award, const TaskChoice& choice);
    // Takes the `changed` from the mark of a step that begins.
    void on_began(const TaskId& task, const std::string& step, const Value& changed);

    // Whether a try of the step with this key has written.
    [[nodiscard]] bool has_written(const auction::Award& award, const std::string& key);

    [[nodiscard]] bool has_run_of(const TaskId& task) const { return runs_.contains(task); }

    // The tries of the step with fewer failures have ended. REQUIRES: has_run_of(task).
    void on_failures(const TaskId& task, const StepKey& step);
    // Call this before the result is written. Returns the error of I6, if the step has omitted a
    // write. REQUIRES: has_run_of(task).
    [[nodiscard]] std::optional<Error> on_returned(const TaskId& task, const StepKey& step,
                                                   const Turn& turn);
    void write(const TaskId& task, const Turn& turn);  // I2

    // The runs of a worker end when this call does.
    void on_serving(CallId call) { servers_.insert(call); }

    void on_call_ended(CallId call);

    void drain() { is_draining_ = true; }

    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    struct Step {
        Receipts receipts{};
        std::map<std::string, std::uint64_t> unwritten{};  // ids, and the order of their changes
        std::set<std::string> written{};
        std::map<std::string, std::uint32_t> requests{};  // unrefused, of receipts that are `sent`
        std::size_t unwritten_bytes = 0;
        BootTime unwritten_since{};
        StepContext newest{};        // of the executions that have made a call
        std::uint64_t failures = 0;  // as far as the node knows them

        [[nodiscard]] bool is_running(std::uint64_t execution) const {
            return execution == newest.execution && newest.failures >= failures;
        }
    };

    struct Run {
        auction::Award award;
        BootTime until;
        std::map<std::string, Step> steps{};  // by key
        std::size_t logged_bytes = 0;
        std::optional<Doubt> doubt{};
    };

    struct OpenCall {
        auction::Award award;
        std::string step;
        std::string id;
        OnceCall::Keep keep;
    };

    struct HeldCall {
        auction::Award award;
        std::string step;
        Receipt call;
        Error error;
        BootTime until;
        Release then{};
        bool has_left = false;  // its client
    };

    [[nodiscard]] Run* run_of(const TaskId& task);
    [[nodiscard]] Step& step_of(Run& run, const std::string& key);
    [[nodiscard]] Step* find_step(const auction::Award& award, const std::string& key);
    [[nodiscard]] std::optional<bool> declared(const Run& run, const std::string& name) const;
    void read(Run& run, const std::shared_ptr<const auction::LogEntries>& log);
    // Returns false if the call gets no receipt.
    bool add(const Run& run, Step& step, Receipt fresh, const OnceCall& once);
    void release_held(const Turn& turn);
    [[nodiscard]] Receipt receipt_for(const StepContext& step, const OnceCall& once,
                                      const Turn& turn) const;
    [[nodiscard]] ReceiptVerdict repeat(const Receipt& receipt, const Receipt& call,
                                        const OnceCall& once) const;
    [[nodiscard]] Error stop(Run& run, const std::string& key, const Turn& turn);
    void change(Step& step, Receipt receipt);
    void on_answer(const OpenCall& call, ByteView body, Decoder& decoder);
    void write(Run& run, const std::string& key, Step& step, const Bytes& position);

    auction::Workers& workers_;
    ServiceCalls& calls_;
    std::string node_;  // the start of its id
    Position here_;
    std::map<TaskId, Run> runs_;
    std::map<CallId, OpenCall> open_;
    std::map<CallId, HeldCall> held_;  // I5
    bool may_release_ = false;
    std::set<CallId> servers_;
    std::uint64_t changes_ = 0;
    Moment now_{};
    BootTime sweeps_at_{};
    bool is_draining_ = false;
};

}  // namespace starling::node
