// Tasks in coroutines (co.hpp): offers and workers with typed values, and durable steps.
//
//   co::Async<Result<Receipt>> sell(co::Task& task, Order order) {
//       const auto price = co_await task.step("quote", [&] { return quote(order); });
//       co_await task.wait(TaskWait::event("payment", {"order.paid"}, order.id));
//       ...
//   }
//   co_await co::serve<Order>({.skills = {"sell"}}, sell);
//   Result<Receipt> receipt = co_await co::offer<Receipt>({"sell", Order{"o-17"}});
//
// Invariants:
//   I1  The handler's result finishes the task. An error or an exception fails the attempt.
//   I2  A payload that does not convert is dead-lettered, and the handler is not called.
//   I3  The handler is cancelled when its run no longer counts, is suspended, stopped or handed
//       over. A run that loses the lease of a lock is handed over.
//   I4  Only the handler itself begins steps and waits, so that every run has them in one order.
//       Jobs, timeouts and locks belong inside a step.
//
// Not thread safe.
#pragma once

#include <starling/co.hpp>
#include <starling/task_wait.hpp>
#include <starling/typed.hpp>

#include <chrono>
#include <functional>
#include <string>
#include <type_traits>
#include <utility>

namespace starling {
namespace co {
class Task;
}  // namespace co

namespace detail {

class CoroutineRun;

using StepCoroutine = std::function<co::Async<Result<Value>>(StepTry attempt)>;
using ResultCheck = std::function<Result<void>(const Value& recorded)>;
using TaskCoroutine = std::function<co::Async<Result<Value>>(co::Task& task)>;

STARLING_EXPORT co::Async<Result<void>> serve_coroutines(ServeOptions options,
                                                         TaskCoroutine handler);
STARLING_EXPORT co::Async<Result<Value>> result_of_offer(TaskOffer offer, co::Time wait);

template <class Work, class... Arguments>
co::Async<Result<Value>> encoded_result(Work work, Arguments... arguments) {
    using T = ValueOf<Work, Arguments...>;
    const auto outcome = new_outcome<T>();
    auto performed = perform_into<T>(outcome, std::move(work), std::move(arguments)...);
    co_await detail::shielded(performed);
    co_return outcome->value().map(
        [](const auto&... result) { return Value(starling::to_value(result)...); });
}

template <class T>
co::Async<Result<T>> decoded_result(co::Async<Result<Value>> step, std::string name) {
    const Result<Value> value = co_await detail::shielded(step);
    if (!value) co_return tl::unexpected<Error>(value.error());
    if constexpr (std::is_void_v<T>) {
        co_return Result<void>();
    } else {
        co_return value->to<T>(name);
    }
}

}  // namespace detail

namespace co {

// One run of a task. It is valid as long as its handler.
// A step or a wait without a key, one that breaks I4, and an invalid wait dead-letter the task.
class STARLING_EXPORT Task {
public:
    explicit Task(detail::CoroutineRun& run) : run_(run) {}

    Task(const Task&) = delete;
    Task& operator=(const Task&) = delete;

    [[nodiscard]] const Assignment& assignment() const;
    [[nodiscard]] Ctx& ctx() const;

    // As starling::Task::step, but a try is cancelled at its run limit. The function may take a
    // StepTry, and returns something to await whose result is void or a type of typed.hpp.
    template <class Function, class T = detail::ValueOf<Function, StepTry>>
    [[nodiscard]] Async<Result<T>> step(const std::string& name, Function function,
                                        StepOptions options = {}) {
        const auto encoded = [function](StepTry attempt) {
            return detail::encoded_result(function, std::move(attempt));
        };
        detail::ResultCheck check;
        if constexpr (!std::is_void_v<T>)
            check = [name](const Value& value) { return value.to<T>(name).map([](const T&) {}); };
        return detail::decoded_result<T>(run_step(name, encoded, options, check), name);
    }

    // Gives the wait if it has ended. Otherwise it ends this run, and the handler runs again when
    // the wait has ended. A subtask without a result, or a question without an answer, is an error.
    [[nodiscard]] Async<Result<TaskStep>> wait(TaskWait wait);

    // See starling::Task::raise. Use it as `co_return task.raise("upload");`.
    [[nodiscard]] tl::unexpected<Error> raise(const std::string& name);

    // Inside a step, the fencing token of a lock: see starling::Task::fence.
    [[nodiscard]] Result<std::uint64_t> fence(const std::string& name) const;

    // Returns the lock or the reservation of a wait: see starling::Task::end_block.
    [[nodiscard]] Async<Result<TaskReport>> end_block(std::string name, Value value = {});

    // Ends the run, for a failure that needs other than the usual retry. It does not return.
    [[nodiscard]] Async<> fail(RunFailure failure);

private:
    [[nodiscard]] Async<Result<Value>> run_step(std::string name, detail::StepCoroutine function,
                                                StepOptions options, detail::ResultCheck check);

    detail::CoroutineRun& run_;
};

}  // namespace co

namespace detail {

template <class Payload, class Handler>
co::Async<Result<Value>> handle_typed(Handler& handler, co::Task& task) {
    Result<Payload> payload = task.assignment().payload.to<Payload>("payload");
    if (!payload) STARLING_AWAIT(task.fail({.reason = payload.error().message, .retry = false}));
    auto handled = encoded_result([&] { return handler(task, std::move(*payload)); });
    co_return co_await detail::shielded(handled);
}

}  // namespace detail

namespace co {

// Offers the task, waits until it has ended, and converts its result to T, which may be void.
// Neither a timeout nor cancelling this cancels the task. In a handler of serve(),
// TaskOffer::within is the handler's task by default, so the handler lends its slot meanwhile.
// Errors: those of an offer, dead_lettered, task_cancelled, timed_out, value_mismatch.
template <class T>
[[nodiscard]] Async<Result<T>> offer(const TaskOffer& task, Time wait = Time::max()) {
    return detail::decoded_result<T>(detail::result_of_offer(task, wait), "result");
}

// Runs `handler(task, payload)` for each task. Cancelling this cancels the handlers, and gives
// their tasks to other workers. It returns only with an error, which it also logs. The handler's
// writes carry ServeOptions::agent, unless they name another agent.
template <class Payload = Value, class Handler>
[[nodiscard]] Async<Result<void>> serve(const ServeOptions& options, Handler handler) {
    auto serving = detail::serve_coroutines(options, [handler](Task& task) mutable {
        return detail::handle_typed<Payload>(handler, task);
    });
    return detail::Nested(std::move(serving)).logging_its_error();
}

}  // namespace co
}  // namespace starling
