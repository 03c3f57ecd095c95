// The cause that a call passes to its node, in the format of W3C Trace Context.
//
//   auto begun = node.ask(calls::begin_trace({"support", "customer o-17 complained"})).wait();
//   const TraceScope scope({begun->traceparent});
//   node.offer({.skill = "discount"});       the task, and all that it causes, joins this trace
//
// A handler needs no scope. Calls that it makes inherit the cause of the task, event, message or
// change that it handles, and a handler of Pending::then inherits the context of its caller. To
// continue on another thread, copy current_context() and open a scope there. An Agent uses
// Ctx::context and Ctx::set_context instead.
//
// A malformed traceparent is ignored, as the standard requires. The `trace` of a call's
// options takes precedence if it names another trace.
//
// Thread safe: each thread has its own current context.
#pragma once

#include <starling/export.hpp>

#include <cstdint>
#include <string>
#include <string_view>

namespace starling {

// As CallContext::act: the calls are made inside no act. An act that begins in this context counts
// every write of its agent's name as its own.
inline constexpr std::string_view no_act = "-";

struct CallContext {
    std::string traceparent{};  // 00-TRACE-STEP-01, the step that causes the calls; empty: none
    std::string agent{};        // recorded for calls that do not name an agent

    // The step_context() of the task step that makes the calls. The node derives their missing ids
    // from it, so that a step which is repeated has each effect once. Error: invalid.
    std::string step{};

    // The scopes of the acts around the calls: unique texts, separated by commas, the innermost
    // first. An act belongs to the first scope of the call that begins it, and a write is its own
    // if it has that scope. Empty: the Node is the scope.
    std::string act{};

    [[nodiscard]] bool empty() const {
        return traceparent.empty() && agent.empty() && step.empty() && act.empty();
    }
};

// Names one execution of a step: the epoch of its run, its earlier failures and its key.
[[nodiscard]] inline std::string step_context(const std::string& epoch, std::uint64_t failures,
                                              const std::string& key) {
    return epoch + ';' + std::to_string(failures) + ';' + key;
}

// The reference is valid until the innermost scope ends.
[[nodiscard]] STARLING_EXPORT const CallContext& current_context();

// Makes a context the current one of this thread, until the scope ends. A context that names only a
// cause or an agent stays inside the current task step and acts, and an empty one leaves them.
class STARLING_EXPORT TraceScope {
public:
    explicit TraceScope(CallContext context);
    TraceScope(const TraceScope&) = delete;
    TraceScope& operator=(const TraceScope&) = delete;
    ~TraceScope();

private:
    friend const CallContext& current_context();

    CallContext context_;
    const TraceScope* outer_;
};

namespace detail {

// The context in which an item of a stream is handled. A kind of item that has no cause, such as
// the state of a lease, continues the context in which the stream was opened.
template <class Item>
[[nodiscard]] CallContext context_for(const Item& item, const CallContext& opener) {
    if constexpr (requires { item.traceparent; }) {
        // The block of an act belongs to the task step that began it, but a delivery does not.
        constexpr bool is_act = requires {
            item.unfinished;
        };
        if (is_act) return {item.traceparent, opener.agent, opener.step, opener.act};
        return {item.traceparent, opener.agent};
    } else if constexpr (requires { item.entry.traceparent; }) {
        const bool is_change = item.phase == decltype(item.phase)::change;
        return {is_change ? item.entry.traceparent : std::string(), opener.agent};
    } else {
        return opener;
    }
}

}  // namespace detail
}  // namespace starling
