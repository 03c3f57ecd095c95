// STARLING_AWAIT for GCC before 13. Programs include co_async.hpp instead of this header.
//
// In a statement with co_await, these compilers destroy the members of a temporary struct or lambda
// twice, even those of a default argument. So the macro evaluates its operand in a lambda. That
// would end the operand's temporaries before the awaited coroutine starts. If the coroutine may
// refer to them, the lambda therefore runs on a stack of its own, and stops in the middle of its
// statement until the await has ended.
//
// Invariants:
//   I1  The operand is evaluated once, in the awaiting thread, and its exception is passed on.
//   I2  Its temporaries outlive the awaited coroutine if a coroutine that it creates has a
//       parameter that can refer to one, or if it uses the result of a call as an object.
//   I3  A program that has neither form never switches stacks.
//
// Not thread safe.
#pragma once

#include <starling/export.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <type_traits>
#include <utility>

namespace starling {
namespace detail {

using Pausable = std::function<void(const std::function<void()>& pause)>;

// Runs the function on a stack of its own, and passes its exception on. Returns null if it has
// finished. If it has paused, which it may do once, it finishes when the result is destroyed.
[[nodiscard]] STARLING_EXPORT std::shared_ptr<void> run_pausable(const Pausable& function);

}  // namespace detail
}  // namespace starling

#if defined(__GNUC__) && !defined(__clang__) && __GNUC__ < 13

// The counter keeps the macro inside a lambda of an operand from shadowing the outer parameter.
#define STARLING_AWAIT(...) \
    STARLING_AWAIT_ON(STARLING_STACK_NAME(__COUNTER__), #__VA_ARGS__, __VA_ARGS__)
#define STARLING_STACK_NAME(number) STARLING_STACK_NAME_OF(number)
#define STARLING_STACK_NAME_OF(number) starling_stack_##number
#define STARLING_AWAIT_ON(stack, text, ...)                                                     \
    (co_await ::starling::detail::shielded(                                                     \
        ::starling::detail::evaluate_operand<::starling::detail::uses_call_result(text)>(       \
            [&](::starling::detail::OperandStack* stack) {                                      \
                return ::starling::detail::hand_over(stack,                                     \
                                                     ::starling::detail::awaiter(__VA_ARGS__)); \
            })))

namespace starling {
namespace detail {

// The position of the quote that ends the literal at `at`, or `at` if no literal begins there.
constexpr std::size_t end_of_literal(std::string_view text, std::size_t at) {
    const bool is_separator = at > 0 && text[at - 1] >= '0' && text[at - 1] <= '9';
    const char quote = text[at];
    if (quote != '"' && (quote != '\'' || is_separator)) return at;
    for (++at; at < text.size() && text[at] != quote; ++at) {
        if (text[at] == '\\') ++at;
    }
    return at;
}

// The position of the brace that ends the lambda at `at`.
constexpr std::size_t end_of_lambda(std::string_view text, std::size_t at) {
    for (int depth = 0; at < text.size(); ++at) {
        if (text[at] == '{') ++depth;
        if (text[at] == '}' && --depth == 0) break;
        at = end_of_literal(text, at);
    }
    return at;
}

// Finds `Robot().drive()`, `[&] {..}()`, `say(name().c_str())` and `ride(*make_robot())`. The types
// of these operands are the same as with a variable, so only their text shows the temporary.
constexpr bool uses_call_result(std::string_view text) {
    char before = '(';
    for (std::size_t at = 0; at < text.size(); ++at) {
        const char each = text[at];
        if (each == ' ') continue;
        const bool follows_result = before == ')' || before == '}';
        const bool is_access = each == '.' || each == '(' || each == '[';
        if (follows_result && (is_access || text.substr(at).starts_with("->"))) return true;
        const bool begins_argument = before == '(' || before == ',' || before == '{';
        if (begins_argument && each == '*') {
            const std::size_t end = text.find_first_of("(),", at);
            if (end != std::string_view::npos && text[end] == '(') return true;
        }
        const bool is_lambda = each == '[' && (begins_argument || before == '=');
        at = is_lambda ? end_of_lambda(text, at) : end_of_literal(text, at);
        before = is_lambda ? '}' : each;
    }
    return false;
}

template <class T>
constexpr bool is_closure() {
    return std::string_view(__PRETTY_FUNCTION__).find(")>]") != std::string_view::npos;
}

template <class T>
inline constexpr bool is_initializer_list = false;
template <class T>
inline constexpr bool is_initializer_list<std::initializer_list<T>> = true;

// Whether a parameter other than an rvalue reference can refer to a temporary.
template <class Parameter, class T = std::remove_const_t<Parameter>>
constexpr bool borrows() {
    return std::ranges::enable_borrowed_range<T> || is_initializer_list<T> ||
           (std::is_const_v<Parameter> && !is_closure<T>());
}

// The compiler passes `this` as a reference to a reference, for which std::is_reference is false.
template <class Deduced>
inline constexpr bool is_rvalue = std::is_class_v<Deduced> || std::is_union_v<Deduced> ||
                                  std::is_scalar_v<Deduced> || std::is_array_v<Deduced>;

// A coroutine of another thread only makes an operand keep its temporaries without need.
struct STARLING_EXPORT Borrowers {
    static inline std::atomic<decltype(&run_pausable)> run{nullptr};  // null: the program has none
    static inline std::atomic<std::uint64_t> created{0};
};

// The program initializes this when it starts, and so before the first operand is evaluated.
template <class T>
inline const auto announces_borrower = (Borrowers::run = &run_pausable);

template <class T>
void note_borrower() {
    static_cast<void>(&announces_borrower<T>);
    ++Borrowers::created;
}

// The evaluation of an operand on a stack of its own.
struct OperandStack {
    void* awaiter;  // an optional that takes the operand's awaiter
    const std::function<void()>& pause;
    bool uses_result;
    std::uint64_t created_before = Borrowers::created;
};

// The operand's temporaries are alive during this call.
template <class Awaiter>
Awaiter hand_over(OperandStack* stack, Awaiter awaiter) {
    if (stack == nullptr) return awaiter;
    static_cast<std::optional<Awaiter>*>(stack->awaiter)->emplace(std::move(awaiter));
    if (stack->uses_result || Borrowers::created != stack->created_before) stack->pause();
    return awaiter;  // it is empty, and is dropped
}

// Only the awaiter of a coroutine can keep temporaries. All others own what they use.
template <bool UsesResult, class Operand>
auto evaluate_operand(const Operand& operand) {
    using Awaiter = decltype(operand(nullptr));
    if constexpr (requires(Awaiter & awaiter) { awaiter.keep(nullptr); }) {
        auto run = Borrowers::run.load();
        if constexpr (UsesResult) run = &run_pausable;
        if (run != nullptr) {
            std::optional<Awaiter> awaiter;
            auto temporaries = run([&](const std::function<void()>& pause) {
                OperandStack stack{&awaiter, pause, UsesResult};
                static_cast<void>(operand(&stack));
            });
            awaiter->keep(std::move(temporaries));
            return std::move(*awaiter);
        }
    }
    return operand(nullptr);
}

}  // namespace detail
}  // namespace starling

#endif
