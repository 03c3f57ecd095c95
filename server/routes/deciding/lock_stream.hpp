// The event streams of leases, acts and claims, which a client holds while it listens.
//
//   held {.., fence, until_boot_ms}   when the lock is acquired, and after each renewal
//   over                              it was released
//   error                             it was refused or lost
//
// Not thread safe, as routes/routes.hpp.
#pragma once

#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/http/server.hpp"
#include <starling/lock.hpp>
#include <starling/node.hpp>

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <utility>

namespace starling::cli {

// Turns the `remaining` of a stream's items into a time, because a client that was paused reads old
// events. It reads no clock: a pause since the item was decoded would lengthen the lock.
class LockExpiry {
public:
    template <class State>
    explicit LockExpiry(calls::Stream<State>& stream) {
        stream.read = [read = std::move(stream.read), decoded_at = decoded_at_](
                          std::span<const std::uint8_t> body, std::chrono::nanoseconds now) {
            *decoded_at = now;
            return read(body, now);
        };
    }

    // `remaining` is that of the latest item.
    [[nodiscard]] Value until_boot_ms(std::chrono::nanoseconds remaining) const {
        return ms_value(*decoded_at_ + remaining);
    }

private:
    std::shared_ptr<std::chrono::nanoseconds> decoded_at_ =
        std::make_shared<std::chrono::nanoseconds>();
};

// `show` gives the fields of a `held` event, or `current` of a refusal. A client that `resumes`
// relies on the expiry of its previous stream, so this one keeps the lock even if it breaks.
template <class State, class Show>
void push_lock(Node& node, calls::Stream<State> stream, const Exchange& exchange, bool resumes,
               Show show) {
    const LockExpiry expiry(stream);
    auto watch =
        node.follow(std::move(stream), [exchange, show, expiry](const Result<State>& state) {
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
            shown["until_boot_ms"] = expiry.until_boot_ms(state->remaining);
            exchange.push("held", json_text(shown));
        });
    if (!watch) return exchange.fail(watch.error());
    const auto kept = std::make_shared<std::optional<Watch>>(std::move(*watch));
    exchange.begin_stream([kept] { kept->reset(); });
    if (resumes) exchange.promise_for(lock_term);
}

}  // namespace starling::cli
