// The type of a coroutine, and the things that it can await. co.hpp starts and combines them.
//
//   co::Async<int> stock(std::string sku) {
//       const Result<EntryPage> page = co_await calls::get("stock/" + sku);
//       co_return page ? count_in(*page) : 0;
//   }
//
// Invariants:
//   I1  A coroutine starts when it is awaited or spawned, and runs as a handler of its agent.
//   I2  Cancelling destroys it where it waits. Its destructors run, and its open call is withdrawn.
//   I3  It keeps its cause (trace.hpp) across a wait. A TraceScope ends at the next wait.
//   I4  An error that a statement awaits, and neither tests nor stores, is logged and counted.
//
// An exception travels to the awaiting coroutine. Not thread safe.
#pragma once

#include <starling/agent.hpp>
#include <starling/co_gcc12.hpp>
#include <starling/co_result.hpp>
#include <starling/export.hpp>
#include <starling/pending.hpp>

#include <chrono>
#include <coroutine>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string_view>
#include <type_traits>
#include <utility>

// The same as co_await, for every compiler: co_gcc12.hpp defines it for GCC before 13.
#ifdef STARLING_AWAIT
#define STARLING_AWAITS_TEMPORARIES false
#else
#define STARLING_AWAITS_TEMPORARIES true
#define STARLING_AWAIT(...) (co_await (__VA_ARGS__))
#endif

namespace starling {
namespace co {

template <class T = void>
class Async;
template <class T = void>
class Job;

}  // namespace co

namespace detail {

inline constexpr bool awaits_temporaries = STARLING_AWAITS_TEMPORARIES;

struct Strand;  // a spawned coroutine, and those that it awaits

using Wake = std::function<void()>;
using Withdraw = std::function<void()>;
// Arranges for a call of `wake`. Its result, if not empty, is called if the coroutine is cancelled.
using BeginWait = std::function<Withdraw(Ctx& c, Wake wake)>;

// Returns null if the coroutine can continue at once. Destroying the result ends the wait.
[[nodiscard]] STARLING_EXPORT std::shared_ptr<void> suspend(Strand& strand,
                                                            std::coroutine_handle<> frame,
                                                            const BeginWait& begin);

// A coroutine takes its result only when it continues, so a cancelled one consumes nothing.
template <class T>
class [[nodiscard]] Wait {
public:
    using Awaited = T;

    Wait(BeginWait begin, std::function<T()> take)
        : begin_(std::move(begin)), take_(std::move(take)) {}

    [[nodiscard]] bool await_ready() const { return false; }

    template <class Outer>
    bool await_suspend(std::coroutine_handle<Outer> outer) {
        suspension_ = suspend(*outer.promise().strand, outer, begin_);
        return suspension_ != nullptr;
    }

    T await_resume() { return take_(); }

private:
    BeginWait begin_;
    std::function<T()> take_;
    std::shared_ptr<void> suspension_;
};

template <class T>
class Nested {
public:
    using Awaited = T;

    explicit Nested(co::Async<T> inner) : inner_(std::move(inner)) {
        if (!inner_.frame_) throw std::logic_error("a coroutine can be awaited only once");
    }

    [[nodiscard]] bool await_ready() const { return false; }

    // This is a plain call, because an unoptimized transfer of control would overflow the stack in
    // a long loop of coroutines that do not wait.
    template <class Outer>
    bool await_suspend(std::coroutine_handle<Outer> outer) {
        start_on(outer.promise().strand).resume();
        inner_.frame_.promise().outer = outer;
        return !is_done();
    }

    T await_resume() {
        auto& promise = inner_.frame_.promise();
        if (promise.thrown) std::rethrow_exception(promise.thrown);
        if constexpr (!std::is_void_v<T>) return std::move(promise.result.value());
    }

    [[nodiscard]] std::coroutine_handle<> start_on(Strand* strand) {
        inner_.frame_.promise().strand = strand;
        return inner_.frame_;
    }

    [[nodiscard]] bool is_done() const { return inner_.frame_.done(); }

    [[nodiscard]] bool logs_error() const { return inner_.frame_.promise().logs_error; }

    // Marks a coroutine that logs its error itself, so that an await does not count it again.
    [[nodiscard]] co::Async<T> logging_its_error() && {
        inner_.frame_.promise().logs_error = true;
        return std::move(inner_);
    }

    void keep(std::shared_ptr<void> temporaries) { temporaries_ = std::move(temporaries); }

private:
    std::shared_ptr<void> temporaries_;  // of the call; they end after the coroutine
    co::Async<T> inner_;
};

// The responses to one call, which is withdrawn when this object ends.
class STARLING_EXPORT Responses {
public:
    Responses(Ctx& c, Result<EncodedCall> call);

    [[nodiscard]] Withdraw when_ready(Wake wake) const;

    template <class T>
    [[nodiscard]] Result<T> take(const ReadAnswer<T>& read) const {
        return pop().and_then([&](const auto& body) { return read(body, c_->now()); });
    }

private:
    struct Queue;

    [[nodiscard]] Result<Value::Bytes> pop() const;

    Ctx* c_;
    std::shared_ptr<Queue> queue_;
};

template <class T>
Wait<Result<T>> wait_for(calls::Request<T> request) {
    const auto open = std::make_shared<std::optional<Responses>>();
    return {[open, call = std::move(request.call)](Ctx& c, Wake wake) mutable {
                return open->emplace(c, std::move(call)).when_ready(std::move(wake));
            },
            [open, read = std::move(request.read)] { return open->value().take(read); }};
}

template <class T>
Wait<Result<T>> wait_for(Pending<T> pending) {
    const auto result = std::make_shared<std::optional<Result<T>>>();
    return {[result, open = std::make_shared<Pending<T>>(std::move(pending))](Ctx&, Wake wake) {
                open->then([result, wake = std::move(wake)](Result<T> answer) {
                    *result = std::move(answer);
                    wake();
                });
                return Withdraw();
            },
            [result] { return std::move(result->value()); }};
}

// Only a constant expression can be copied to this class.
struct ConstantSleep {
    constexpr explicit ConstantSleep(std::chrono::nanoseconds duration) : time(duration) {}

    consteval ConstantSleep(const ConstantSleep& other) : time(other.time) {}

    ConstantSleep& operator=(const ConstantSleep&) = default;

    std::chrono::nanoseconds time;
};

struct [[nodiscard]] Sleep : ConstantSleep {
    constexpr explicit Sleep(std::chrono::nanoseconds duration) : ConstantSleep(duration) {}

    constexpr Sleep(const Sleep& other) : ConstantSleep(other.time) {}

    Sleep& operator=(const Sleep&) = default;
};

STARLING_EXPORT Wait<void> wait_for(const Sleep& sleep);

template <class T>
Nested<T> wait_for(co::Async<T> inner) {
    return Nested<T>(std::move(inner));
}

// clang-format off
template <class Work> concept Awaiter = requires { typename std::remove_cvref_t<Work>::Awaited; };
template <class Work> concept Joinable = requires(Work& work) { work.join(); };

// clang-format on

// A named request or job stays usable, and a named coroutine or Pending is used up.
template <class Work>
auto awaiter(Work&& work) {
    using Plain = std::remove_cvref_t<Work>;
    using Passed = std::conditional_t<std::is_copy_constructible_v<Plain>, Work&&, Plain&&>;
    if constexpr (Awaiter<Work>) {
        return static_cast<Passed>(work);
    } else if constexpr (Joinable<Work>) {
        static_assert(std::is_lvalue_reference_v<Work>, "name the job, or await its work directly");
        return work.join();
    } else {
        return detail::wait_for(static_cast<Passed>(work));
    }
}

// An operand whose expression is known to have no temporary struct or lambda (co_gcc12.hpp).
template <class Work>
struct Shielded {
    explicit Shielded(Work&& operand) : work(std::forward<Work>(operand)) {}

    Work&& work;
};

template <class Work>
Shielded<Work> shielded(Work&& work) {
    return Shielded<Work>(std::forward<Work>(work));
}

// The closure of a lambda is a const parameter too, but it is empty or cannot be assigned.
template <class Parameter>
constexpr bool may_dangle() {
    if constexpr (std::is_const_v<Parameter>) {
        using Plain = std::remove_const_t<Parameter>;
        return std::is_move_assignable_v<Plain> && !std::is_empty_v<Plain>;
    } else {
        return std::is_same_v<Parameter, std::string_view>;
    }
}

struct PromiseBase {
    struct Return : std::suspend_always {
        template <class Promise>
        std::coroutine_handle<> await_suspend(std::coroutine_handle<Promise> own) noexcept {
            return own.promise().outer;
        }
    };

    [[nodiscard]] std::suspend_always initial_suspend() const { return {}; }

    [[nodiscard]] Return final_suspend() const noexcept { return {}; }

    void unhandled_exception() { thrown = std::current_exception(); }

#if !STARLING_AWAITS_TEMPORARIES
    // No type shows whether an operand has a temporary struct, but a constant has none. The
    // compiler quotes the next line if the time is not a constant.
    static Wait<void> await_transform(ConstantSleep sleep) {  // otherwise write STARLING_AWAIT(...)
        return wait_for(Sleep(sleep.time));
    }
#endif

    template <class Work>
    auto await_transform(Work&& work) requires(awaits_temporaries || !std::is_same_v<Work, Sleep>) {
        static_assert(awaits_temporaries || std::is_void_v<Work>,
                      "GCC before 13 can corrupt the temporaries of `co_await x`: "
                      "write STARLING_AWAIT(x)");
        return await_transform(shielded(std::forward<Work>(work)));
    }

    template <class Work>
    auto await_transform(Shielded<Work>&& operand) {
        auto inner = awaiter(std::forward<Work>(operand.work));
        if constexpr (!is_watched<typename decltype(inner)::Awaited>) {
            return inner;
        } else if constexpr (requires { inner.logs_error(); }) {
            // NOLINTNEXTLINE(clang-analyzer-core.uninitialized.Assign): it does not model a promise
            Strand* const logger = inner.logs_error() ? nullptr : strand;
            return WatchedAwaiter(std::move(inner), logger);
        } else {
            return WatchedAwaiter(std::move(inner), strand);
        }
    }

    Strand* strand = nullptr;
    std::coroutine_handle<> outer = std::noop_coroutine();
    std::exception_ptr thrown;
    bool logs_error = false;
};

template <class T>
struct Returning : PromiseBase {
    void return_value(T value) { result.emplace(std::move(value)); }

    std::optional<T> result;
};

template <>
struct Returning<void> : PromiseBase {
    void return_void() const {}
};

template <class T>
struct Promise : Returning<T> {
    template <class... Parameters>
    explicit Promise(Parameters&... /*parameters*/) {
        static_assert(
            (!may_dangle<Parameters>() && ...),
            "a coroutine outlives temporary arguments: instead of a const reference, a "
            "const `this` or a string_view, take a value, a pointer or a plain reference");
#if !STARLING_AWAITS_TEMPORARIES
        if constexpr ((borrows<Parameters>() || ...)) note_borrower<T>();
#endif
    }

#if !STARLING_AWAITS_TEMPORARIES
    // The compiler passes only an rvalue reference as an rvalue.
    template <class... Parameters>
    explicit Promise(Parameters&&... /*parameters*/) requires(is_rvalue<Parameters> || ...) {
        note_borrower<T>();
    }
#endif

    co::Async<T> get_return_object() {
        return co::Async<T>(std::coroutine_handle<Promise>::from_promise(*this));
    }
};

}  // namespace detail

// It can await a request of starling::calls or a Pending of its own node, which give a Result;
// another coroutine; a Job; and the results of the functions in co.hpp.
template <class T>
class [[nodiscard]] co::Async {
public:
    using promise_type = detail::Promise<T>;  // NOLINT(readability-identifier-naming)

    Async(Async&& other) noexcept : frame_(std::exchange(other.frame_, {})) {}

    Async& operator=(Async&& other) noexcept {
        std::swap(frame_, other.frame_);
        return *this;
    }

    ~Async() {
        if (frame_) frame_.destroy();
    }

private:
    friend promise_type;
    friend class detail::Nested<T>;

    explicit Async(std::coroutine_handle<promise_type> frame) : frame_(frame) {}

    std::coroutine_handle<promise_type> frame_;
};

}  // namespace starling
