// The event streams of leases, acts and claims, which a client holds while it listens.
//
//   held {.., fence, until_boot_ms}   when the lock is acquired, and after each renewal
//   over                              it was released
//   error                             it was refused or lost
//
// Not thread safe, as routes.hpp.
#pragma once

#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/http/server.hpp"
#include <starling/lock.hpp>
#include <starling/node.hpp>

#include <chrono>
#include <memory>
#include <optional>
#include <utility>

namespace starling::cli {

// A client that was paused reads old events, so it needs a time and not a duration.
[[nodiscard]] inline Value until_boot_value(std::chrono::nanoseconds remaining) {
    return ms_value(detail::since_boot() + remaining);
}

// `show` gives the fields of a `held` event, or `current` of a refusal.
template <class State, class Show>
void push_lock(Node& node, calls::Stream<State> stream, const Exchange& exchange, Show show) {
    auto watch = node.follow(std::move(stream), [exchange, show](const Result<State>& state) {
        if (!state) return exchange.end_stream(state.error());
        Value::Map shown = show(*state);
        if (state->phase == LockPhase::refused) {
            Error error = state->refusal;
            error.message = printable(error.message);
            Value::Map refusal = document_of(error);
            refusal["current"] = std::move(shown);
            exchange.push("error", json_text(refusal));
            return exchange.end_stream();
        }
        shown["fence"] = number_value(state->fence);
        if (state->phase == LockPhase::released) {
            exchange.push("over", json_text(shown));
            return exchange.end_stream();
        }
        exchange.promise_for(state->remaining);
        shown["until_boot_ms"] = until_boot_value(state->remaining);
        exchange.push("held", json_text(shown));
    });
    if (!watch) return exchange.fail(watch.error());
    const auto kept = std::make_shared<std::optional<Watch>>(std::move(*watch));
    exchange.begin_stream([kept] { kept->reset(); });
}

}  // namespace starling::cli
