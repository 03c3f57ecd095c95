// Task::step: repeats what earlier runs have seen of a step, or runs its function and records it.
//
// Invariants:
//   I1  A failure is stored before the handler receives it, so any later effect may rely on it.
//   I2  After a request that did not count or has an unknown outcome, no function runs.
//
// Its host decides whether it blocks or suspends while it waits for the node. Not thread safe.
#pragma once

#include "base/moment.hpp"
#include "runtime/api/task_run.hpp"
#include <starling/co_async.hpp>
#include <starling/task_wait.hpp>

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

    virtual co::Async<Result<TaskReport>> report(calls::Request<TaskReport> request) = 0;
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
    };

    StepRunner(TaskRun& run, std::unique_ptr<StepHost> host);

    co::Async<Result<Value>> step(Step step);
    // Gives the wait if it is recorded, and otherwise suspends the task on it.
    co::Async<Result<TaskStep>> wait(TaskWait wait);

    [[nodiscard]] bool is_over() const { return is_over_ || run_.ended; }

private:
    struct Tries {
        std::optional<Value> result{};
        std::optional<Error> error{};  // of the last try
        std::uint32_t failed = 0;      // tries that the handler has seen fail, replayed or new
        std::uint32_t failures = 0;    // StepKey::failures after the last try
        bool is_refused = false;       // the error is the node's, so another try is useless
        bool is_used = false;          // the function runs, or the handler has its result
        std::string inside{};          // the enclosing step, and its context
        std::string context{};
    };

    // These return false if the run is over.
    co::Async<bool> try_once(Step& step);
    co::Async<bool> fail(TaskChoice choice, Error error, bool is_refused);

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
};

}  // namespace starling::detail
