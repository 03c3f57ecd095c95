// The Result that an await gives. Programs include co_async.hpp instead of this header.
//
//   co_await calls::set("", 1);                       key_invalid is logged
//   if (!co_await calls::set("", 1)) ..               it is not
//   const auto written = co_await calls::set("", 1);  nor here: a variable counts as reading it
//
// Not thread safe.
#pragma once

#include <starling/error.hpp>
#include <starling/export.hpp>

#include <coroutine>
#include <memory>
#include <type_traits>
#include <utility>

namespace starling {
namespace detail {

struct Strand;

// Calls Ctx::log_failure. It skips an error that was moved away, and that of a cancelled job.
STARLING_EXPORT void log_unread(Strand& strand, const Error& error) noexcept;

// It logs its error if it ends unread in the statement of its await.
template <class T>
class AwaitedResult : public Result<T> {
    using Base = Result<T>;

public:
    AwaitedResult() = default;

    AwaitedResult(Base&& result, std::weak_ptr<Strand*> statement)
        : Base(std::move(result)), statement_(std::move(statement)) {}

    // A variable that was declared with auto takes whatever a Result takes.
    template <class Other>

    requires std::is_convertible_v<Other, Base>
    // NOLINTNEXTLINE(google-explicit-constructor,bugprone-forwarding-reference-overload)
    AwaitedResult(Other&& other) : Base(std::forward<Other>(other)) {}

    AwaitedResult(const AwaitedResult&) = default;
    AwaitedResult(AwaitedResult&&) noexcept = default;
    AwaitedResult& operator=(const AwaitedResult&) = default;
    AwaitedResult& operator=(AwaitedResult&&) noexcept = default;

    ~AwaitedResult() {
        const auto strand = statement_.lock();
        if (strand && !Base::has_value()) log_unread(**strand, Base::error());
    }

    // The other members of a temporary move its error away.
    using Base::error;
    using Base::value;
    using Base::value_or;

    [[nodiscard]] bool has_value() const noexcept {
        statement_.reset();
        return Base::has_value();
    }

    explicit operator bool() const noexcept { return has_value(); }

    [[nodiscard]] Error&& error() && { return read().error(); }

    decltype(auto) value() && requires(!std::is_void_v<T>) { return read().value(); }

    template <class Other>
    T value_or(Other&& other) && {
        return read().value_or(std::forward<Other>(other));
    }

    template <class Function>
    auto or_else(Function&& function) && {
        return read().or_else(std::forward<Function>(function));
    }

    template <class Function>
    auto map_error(Function&& function) && {
        return read().map_error(std::forward<Function>(function));
    }

    using Base::map_error;
    using Base::or_else;

private:
    Base&& read() {
        statement_.reset();
        return std::move(*this);
    }

    mutable std::weak_ptr<Strand*> statement_;  // it expires with the statement of the await
};

// A Result<bool> would take a derived class for its value, so it stays a plain Result.
template <class Awaited>
inline constexpr bool is_watched = false;
template <class T>
inline constexpr bool is_watched<Result<T>> = !std::is_constructible_v<T, Result<T>>;

// Adds the check to an awaiter. As a temporary, it ends just after a result that was not stored.
template <class Inner>
class WatchedAwaiter {
public:
    using Awaited = AwaitedResult<typename Inner::Awaited::value_type>;

    // Without a strand, nothing is logged.
    WatchedAwaiter(Inner inner, Strand* strand) : inner_(std::move(inner)), strand_(strand) {}

    [[nodiscard]] bool await_ready() const { return false; }

    template <class Outer>
    bool await_suspend(std::coroutine_handle<Outer> outer) {
        return inner_.await_suspend(outer);
    }

    Awaited await_resume() {
        auto result = inner_.await_resume();
        if (!result && strand_ != nullptr) statement_ = std::make_shared<Strand*>(strand_);
        return {std::move(result), statement_};
    }

private:
    Inner inner_;
    Strand* strand_;
    std::shared_ptr<Strand*> statement_;
};

}  // namespace detail
}  // namespace starling
