// Starts, limits and cancels coroutines (co_async.hpp), on a real node or in a simulated mesh.
//
//   co::Async<> robot(Ctx& c) {
//       const co::Job<> poses = co::spawn(c, publish_poses());
//       while (true) co_await co::with_lock("aisle-3", drive());
//   }
//   co::run(node, robot);                     world.spawn<co::Agent>(5, robot);
//
// `work` is anything that a coroutine can await, or a function that returns such a thing. Pass a
// lambda itself and not its result, so that its captures live as long as the coroutine. If the work
// gives a T or a Result<T>, these functions give a Result<T>.
//
// Invariants:
//   I1  All coroutines of an agent are cancelled when it stops or its node closes.
//   I2  Work never returns from a wait after its timeout or the expiry of its lock.
//   I3  An exception of a job that nothing awaits ends the coroutine that spawned it. If no
//       coroutine is left to catch it, it leaves run(), as that of any handler does.
//
// Not thread safe.
#pragma once

#include <starling/co_async.hpp>
#include <starling/run_agent.hpp>

#include <chrono>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

namespace starling {
namespace co {

// Takes any duration. One that nanoseconds cannot hold, such as seconds::max(), means for ever.
struct Time : std::chrono::nanoseconds {
    template <class Count, class Period>
    // NOLINTNEXTLINE(google-explicit-constructor)
    constexpr Time(std::chrono::duration<Count, Period> time) : std::chrono::nanoseconds(max()) {
        using Wide = std::chrono::duration<std::common_type_t<Count, rep>, Period>;
        if (time >= std::chrono::duration_cast<Wide>(max())) return;
        std::chrono::nanoseconds::operator=(
            time.count() > 0 ? std::chrono::ceil<std::chrono::nanoseconds>(time) : zero());
    }
};

struct LockOptions {
    std::string holder{};                  // for people
    Time term = std::chrono::seconds(10);  // 100 ms to 1 h; it is renewed
    Time wait = std::chrono::days(30);     // for the lock, at most 30 days; zero: only try
};

}  // namespace co

namespace detail {

// Cancels its strand when it ends.
class STARLING_EXPORT StrandOwner {
public:
    StrandOwner() = default;
    StrandOwner(Ctx& c, co::Async<> root);
    StrandOwner(StrandOwner&&) noexcept = default;
    StrandOwner& operator=(StrandOwner&& other) noexcept;
    ~StrandOwner();

    void cancel(const Error& why) const;
    void cancel_after(std::chrono::nanoseconds time, Error why) const;  // replaces an earlier one
    void detach();
    [[nodiscard]] bool is_over() const;
    [[nodiscard]] bool is_running() const;
    [[nodiscard]] Wait<Result<void>> join() const;

private:
    std::shared_ptr<Strand> strand_;
};

[[nodiscard]] STARLING_EXPORT Error coroutine_cancelled();
[[nodiscard]] STARLING_EXPORT Wait<Ctx*> own_ctx();
// Returns Ctx::log_failure as a function that may outlive the agent.
[[nodiscard]] STARLING_EXPORT std::function<void(const Error&)> failure_log(Ctx& c);
STARLING_EXPORT co::Async<Result<void>> run_within(std::chrono::nanoseconds time, co::Async<> work);
STARLING_EXPORT co::Async<Result<void>> run_locked(std::string name, co::LockOptions options,
                                                   std::function<co::Async<>(Lease)> work);

template <class T>
struct Unwrapped : std::type_identity<T> {};

template <class T>
struct Unwrapped<Result<T>> : std::type_identity<T> {};

template <class Work, class... Arguments>
auto begin_work(Work& work, Arguments&... arguments) {
    if constexpr (std::is_invocable_v<Work&, Arguments&...>) {
        return awaiter(std::invoke(work, arguments...));
    } else if constexpr (std::is_invocable_v<Work&>) {
        return awaiter(work());
    } else {
        return awaiter(work);
    }
}

template <class Work, class... Arguments>
using AwaitedOf =
    typename decltype(begin_work(std::declval<Work&>(), std::declval<Arguments&>()...))::Awaited;

template <class Work, class... Arguments>
using ValueOf = typename Unwrapped<AwaitedOf<Work, Arguments...>>::type;

template <class T>
using Outcome = std::shared_ptr<std::optional<Result<T>>>;

template <class T>
Outcome<T> new_outcome() {
    return std::make_shared<std::optional<Result<T>>>();
}

template <class T, class Work, class... Arguments>
co::Async<> perform_into(Outcome<T> outcome, Work work, Arguments... arguments) {
    auto begun = begin_work(work, arguments...);
    if constexpr (std::is_void_v<typename decltype(begun)::Awaited>) {
        co_await shielded(std::move(begun));
        outcome->emplace();
    } else {
        auto result = co_await shielded(std::move(begun));
        outcome->emplace(std::move(result));
    }
}

// It lives as long as a job or its work.
template <class T>
struct JobResult {
    explicit JobResult(Ctx& c) : log(failure_log(c)) {}

    JobResult(const JobResult&) = delete;
    JobResult& operator=(const JobResult&) = delete;

    ~JobResult() {
        if (log && outcome && !*outcome) log(outcome->error());
    }

    std::optional<Result<T>> outcome;
    std::function<void(const Error&)> log;  // empty once the job has been awaited
};

template <class T, class End>
co::Async<Result<T>> outcome_after(End end, Outcome<T> outcome) {
    const Result<void> ended = co_await shielded(end);
    if (!ended) co_return tl::unexpected<Error>(ended.error());
    if constexpr (std::is_void_v<T> || std::is_copy_constructible_v<T>) {
        co_return outcome->value();
    } else {
        co_return std::move(outcome->value());
    }
}

}  // namespace detail

namespace co {

// Work that runs beside the coroutine that spawned it. Destroying the job cancels the work.
// Awaiting it gives the result, or the error coroutine_cancelled. If it is never awaited, an error
// of its work is logged when the job ends.
template <class T>
class [[nodiscard]] Job {
public:
    Job() = default;

    Job(detail::StrandOwner strand, std::shared_ptr<detail::JobResult<T>> result)
        : strand_(std::move(strand)), result_(std::move(result)) {}

    // A coroutine that cancels itself runs on until it next waits.
    void cancel() const { strand_.cancel(detail::coroutine_cancelled()); }

    // Lets the work run until it or its agent ends.
    void detach() {
        strand_.detach();
        result_.reset();
    }

    [[nodiscard]] bool done() const { return strand_.is_over(); }

    // The same as awaiting the job. A timeout around this leaves the job running.
    [[nodiscard]] detail::Nested<Result<T>> join() const {
        if (result_) result_->log = nullptr;
        const detail::Outcome<T> outcome(result_, result_ ? &result_->outcome : nullptr);
        return detail::wait_for(detail::outcome_after<T>(strand_.join(), outcome));
    }

private:
    detail::StrandOwner strand_;
    std::shared_ptr<detail::JobResult<T>> result_;
};

// The work starts after the current handler has returned or begun to wait.
template <class Work, class T = detail::ValueOf<Work>>
[[nodiscard]] Job<T> spawn(Ctx& c, Work work) {
    const auto result = std::make_shared<detail::JobResult<T>>(c);
    auto root = detail::perform_into<T>({result, &result->outcome}, std::move(work));
    return {detail::StrandOwner(c, std::move(root)), result};
}

[[nodiscard]] constexpr detail::Sleep sleep(Time time) {
    return detail::Sleep(time);
}

// Awaits Ctx::call. Cancelling discards the result, but does not interrupt the External.
[[nodiscard]] STARLING_EXPORT Async<Result<Value>> call(std::string name, Value payload,
                                                        Time timeout);

// Cancels the work after this time. Error: timed_out, with Changed::unknown.
template <class Work, class T = detail::ValueOf<Work>>
[[nodiscard]] Async<Result<T>> timeout(Time time, Work work) {
    const auto outcome = detail::new_outcome<T>();
    auto limited = detail::run_within(time, detail::perform_into<T>(outcome, std::move(work)));
    return detail::outcome_after<T>(std::move(limited), outcome);
}

// Acquires a lease, does the work, and releases the lease however the work ends. A function may
// take the Lease, for its fencing token. The lock is not reentrant.
// Errors: not_applied or no_quorum if the wait has ended; lease_lost, which cancels the work.
template <class Work, class T = detail::ValueOf<Work, Lease>>
[[nodiscard]] Async<Result<T>> with_lock(const std::string& name, Work work,
                                         const LockOptions& options = {}) {
    const auto outcome = detail::new_outcome<T>();
    auto start = [outcome, kept = std::make_shared<Work>(std::move(work))](Lease lease) {
        return detail::perform_into<T>(outcome, std::move(*kept), std::move(lease));
    };
    return detail::outcome_after<T>(detail::run_locked(name, options, std::move(start)), outcome);
}

// The items of a stream of starling::calls. The stream ends with this object and its copies.
template <class T>
class Items {
public:
    Items(Ctx& c, calls::Stream<T> stream)
        : c_(&c), responses_(c, std::move(stream.call)), read_(std::move(stream.read)) {}

    // The item becomes the cause of the coroutine's next calls. Errors, which end the stream: those
    // of its call, stream_ended after the last item, and lagged if 10,000 items are waiting.
    [[nodiscard]] detail::Wait<Result<T>> next() const {
        return {[responses = responses_](Ctx&, detail::Wake wake) {
                    return responses.when_ready(std::move(wake));
                },
                [self = *this] { return self.take(); }};
    }

private:
    [[nodiscard]] Result<T> take() const {
        Result<T> item = responses_.take(read_);
        const bool is_in_step = !c_->context().step.empty();
        if (item && !is_in_step) c_->set_context(detail::context_for(*item, c_->context()));
        return item;
    }

    Ctx* c_;
    detail::Responses responses_;
    detail::ReadAnswer<T> read_;
};

// Gives the coroutines of one agent their turns, in the order of arrival. It is not reentrant.
class STARLING_EXPORT Mutex {
public:
    using Guard = std::shared_ptr<void>;

    // The turn ends with the guard.
    [[nodiscard]] detail::Wait<Guard> lock() const;

private:
    using Line = std::list<detail::Wake>;

    std::shared_ptr<Line> line_ = std::make_shared<Line>();
};

// An agent that runs `function(c, arguments...)`, and stops when that has returned.
class Agent final : public starling::Agent {
public:
    template <class Function, class... Arguments>
    explicit Agent(Function function, Arguments... arguments)
        : start_([=](Ctx& c) { return live(c, function, arguments...); }) {}

    void on_start(Ctx& c) override { spawn(c, start_(c)).detach(); }

private:
    template <class Function, class... Arguments>
    static Async<> live(Ctx& c, Function function, Arguments... arguments) {
        const auto job = spawn(c, [&] { return function(c, arguments...); });
        const auto result = co_await detail::shielded(job);
        if (!result) c.log_failure(result.error());
        c.stop();
    }

    std::function<Async<>(Ctx&)> start_;
};

// Does the work in this thread once the node is ready, and returns its result. A function may take
// a Ctx&. The node's other handlers run meanwhile.
// Errors: coroutine_cancelled after Node::stop, and those of starling::run.
template <class Work, class T = detail::ValueOf<Work, Ctx>>
[[nodiscard]] Result<T> run(Node& node, Work work, const RunOptions& options = {}) {
    const auto outcome = detail::new_outcome<T>();
    Agent agent([&](Ctx& c) {
        return detail::perform_into<T>(outcome, [&] { return detail::begin_work(work, c); });
    });
    const Result<void> ran = starling::run(node, agent, options);
    if (outcome->has_value()) return std::move(**outcome);
    return tl::unexpected<Error>(ran ? detail::coroutine_cancelled() : ran.error());
}

}  // namespace co
}  // namespace starling
