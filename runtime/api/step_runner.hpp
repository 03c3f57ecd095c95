// Task::step: repeats what earlier runs have seen of a step, or runs its function and records it.
//
// Invariants:
//   I1  A failure is stored before the handler receives it, so any later effect may rely on it.
//   I2  After a request that did not count or has an unknown outcome, no function runs.
//   I3  Under a lock, a function starts only if the run has the lock's lease, and the node has
//       confirmed the run since. A run that loses the lease is handed over.
//   I4  A run that has only awaited the voters for a second lends its slot, and takes a slot again
//       before its handler goes on.
//   I5  While records are unreached, a new call begins only if the node admits it. Otherwise the
//       runner stops the task, because a handler could ignore an error and go on.
//
// Its host decides whether it blocks or suspends while it waits for the node. Not thread safe.
#pragma once

#include "base/moment.hpp"
#include "runtime/api/task_run.hpp"
#include <starling/co_async.hpp>
#include <starling/task_wait.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

namespace starling::detail {

class StepHost {
public:
    StepHost() = default;
    StepHost(const StepHost&) = delete;
    StepHost& operator=(const StepHost&) = delete;
    virtual ~StepHost() = default;

    static constexpr std::chrono::seconds slow_after{1};

    // These two call `on_slow` at least once if they take longer than slow_after.
    virtual co::Async<Result<TaskReport>> report(calls::Request<TaskReport> request,
                                                 std::function<void()> on_slow) = 0;
    virtual co::Async<Result<std::unique_ptr<LockLease>>> hold(std::string key,
                                                               std::function<void()> on_slow) = 0;
    virtual void send(calls::Request<TaskReport> request) = 0;
    virtual co::Async<> pause(Duration time) = 0;
    [[nodiscard]] virtual Duration time() const = 0;
    [[nodiscard]] virtual const CallContext& context() const = 0;
};

class StepRunner {
public:
    struct Step {
        std::string name;
        // Makes one try, whose calls have this context.
        std::function<co::Async<Result<Value>>(StepTry, CallContext)> function;
        StepOptions options;
        std::function<Result<void>(const Value&)> check{};  // whether a recorded result fits
    };

    StepRunner(TaskRun& run, std::unique_ptr<StepHost> host);

    co::Async<Result<Value>> step(Step step);
    // Gives the wait if it is recorded, and otherwise suspends the task on it.
    co::Async<Result<TaskStep>> wait(TaskWait wait);

    [[nodiscard]] tl::unexpected<Error> raise(const std::string& name);

    co::Async<Result<std::uint64_t>> fence(std::string name);
    co::Async<Result<TaskReport>> end_block(std::string name, Value value);

    [[nodiscard]] bool is_over() const { return is_over_ || run_.ended; }

private:
    struct Tries {
        std::optional<Value> result{};
        std::optional<Error> error{};  // of the last try
        std::uint32_t failed = 0;      // tries that the handler has seen fail, replayed or new
        std::uint32_t failures = 0;    // StepKey::failures after the last try
        bool is_refused = false;       // the error is the node's, so another try is useless
        bool is_final = false;         // another attempt of the task would get the error too
        bool is_used = false;          // the function runs, or the handler has its result
        std::string inside{};          // the enclosing step, and its context
        std::string context{};
        std::size_t passed_before = 0;  // TaskChoices::passed_count() when the last try began
    };

    // These return false if the run is over.
    // I5. It replaces `name` by the recorded one. The call is `wait`, or else `step`.
    co::Async<bool> admit(std::string& name, const Step* step, const TaskWait* wait);
    co::Async<bool> try_once(Step& step);
    co::Async<bool> fail(TaskChoice choice, Error error, bool is_refused);

    [[nodiscard]] std::optional<HeldCall> unfit_result(const Step& step);
    co::Async<bool> keeps_leases();

    // Both come before a new call outside steps.
    co::Async<Result<void>> reopen_blocks(std::string call);
    co::Async<Result<void>> take_leases();

    [[nodiscard]] std::function<void()> slot_lender();
    co::Async<> reclaim_slot();

    co::Async<Result<TaskStep>> await_wait(TaskWait wait, bool may_suspend);
    co::Async<Result<Value>> call(Step& step, StepKey key);
    co::Async<Result<void>> sleep(TaskWait wait, bool may_suspend);
    co::Async<> end_with(calls::Request<TaskReport> request);

    template <class Report>
    co::Async<Result<Report>> ask(calls::Request<Report> request);

    TaskRun& run_;
    std::unique_ptr<StepHost> host_;
    std::map<std::string, const TaskStep*> recorded_;
    std::map<std::string, Tries> tries_;
    std::string inside_;  // the step whose function runs
    bool is_over_ = false;
    bool is_pinned_ = false;  // the latest step had StepOptions::may_suspend false
    bool has_lent_slot_ = false;
};

}  // namespace starling::detail
