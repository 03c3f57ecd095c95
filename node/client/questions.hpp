// Questions of a program to a node, and how answers are read: one way for every call, used by Node
// and, in a simulated mesh as on a real one, by agents (node/client/agent_place.hpp).
//
//   ask (node/calls/) ──request_of──> Request{request bytes or an error, how to read the answer}
//
// Invariants:
//   I1  What is too long to be read is an error here, and nothing is asked.
//   I2  One place reads each answer: who asks makes no difference.
//
// Pure functions and values, thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/codec.hpp"
#include "base/moment.hpp"
#include "node/calls/agreement.hpp"
#include "node/calls/members.hpp"
#include "node/calls/state.hpp"
#include "node/calls/work.hpp"
#include "node/kit/public_values.hpp"
#include <starling/request.hpp>

#include <functional>
#include <optional>
#include <utility>

namespace starling::detail {

// How long a value in an ask may be.
template <class Ask>
[[nodiscard]] constexpr std::size_t value_max_of() {
    if constexpr (requires { Ask::value_max; })
        return Ask::value_max;
    else
        return limits::value_bytes;
}

// What no node could read: a list over limits::page_items, and a call over limits::call_bytes.
[[nodiscard]] std::optional<Error> too_many(std::size_t items, bool are_steps);
[[nodiscard]] std::optional<Error> too_large(std::size_t bytes);

// The limit applies to the data of an event, which stands beside its attributes.
[[nodiscard]] std::optional<Error> fault_in_step(const WriteStep& step, std::size_t most);

// Finds the first part of a request that is too long.
struct LengthCheck {
    std::size_t most = 0;  // bytes of a value
    std::optional<Error> fault{};

    template <class Part>
    void operator()(std::string_view /*name*/, const Part& part) {
        if (fault) return;
        if constexpr (std::same_as<Part, Value>) {
            fault = fault_in(part, most);
        } else if constexpr (IsVector<Part>::value && !std::same_as<Part, Bytes>) {
            fault = too_many(part.size(), std::same_as<typename Part::value_type, WriteStep>);
            for (const auto& each : part) (*this)({}, each);
        } else if constexpr (IsOptional<Part>::value) {
            if (part) (*this)({}, *part);
        } else if constexpr (std::same_as<Part, WriteStep>) {
            fault = fault_in_step(part, most);
        } else if constexpr (Described<Part>) {
            each_field(part, *this);
        }
    }

    // The call, or the fault. A call over limits::call_bytes is a fault too.
    [[nodiscard]] Result<EncodedCall> result(Bytes request, node::Effect effect) const;
};

// An answer that is read now, as the API gives it.
template <class Answer>
[[nodiscard]] auto given(Answer answer, BootTime now) {
    if constexpr (requires { answer.as_of(now); })
        return answer.as_of(now);
    else
        return answer;
}

template <class Ask>
[[nodiscard]] Result<EncodedCall> encoded_call(const Ask& ask) {
    LengthCheck check{value_max_of<Ask>()};
    ask.each([&check](const auto& field) { check({}, field); });
    return check.result(check.fault ? Bytes() : node::request_bytes(ask), Ask::call.effect);
}

// The error that ends a stream whose reader fell limits::events_undelivered items behind.
[[nodiscard]] Error stream_lagged();

// Whether this stream starts again after its reader fell behind, instead of ending with that error.
[[nodiscard]] bool restarts_after_lag(ByteView request);

// An empty body says that the reader of a stream fell behind.
template <class Answer>
[[nodiscard]] Result<Answer> decoded_answer(ByteView body) {
    if (!body.empty()) {
        Decoder decoder;
        return node::answer_from<Answer>(decoder, body);
    }
    if constexpr (std::same_as<Answer, StateChange> || std::same_as<Answer, MemberEvent>) {
        Answer lagged{};
        lagged.phase = Phase::lagged;
        return lagged;
    } else {
        return tl::unexpected<Error>(stream_lagged());
    }
}

// The `complete` of a call that only succeeds or fails.
inline constexpr auto unit = [](const auto& /*answer*/) { return Unit{}; };

// This does not depend on the request, so requests with one type of answer share its code.
template <class Answer, class Given, class Complete>
[[nodiscard]] ReadAnswer<Given> answer_reader(Complete complete) {
    return [complete](ByteView bytes, Duration now) -> Result<Given> {
        auto answer = decoded_answer<Answer>(bytes);
        if (!answer) return tl::unexpected<Error>(std::move(answer.error()));
        return complete(given(std::move(*answer), BootTime(now)));
    };
}

// `complete` turns the node's answer into the one that the API gives.
template <class Ask, class Complete = std::identity>
[[nodiscard]] auto request_of(const Ask& ask, Complete complete = {}) {
    using Answer = typename Ask::Answer;
    using Given = std::remove_cvref_t<decltype(complete(given(Answer{}, BootTime{})))>;
    return calls::Request<Given>{encoded_call(ask),
                                 answer_reader<Answer, Given>(std::move(complete))};
}

// A request that is answered with this error, and never reaches the node.
template <class T>
[[nodiscard]] calls::Request<T> refused_request(Error error) {
    return {tl::unexpected<Error>(std::move(error)), {}};
}

template <class T>
[[nodiscard]] calls::Stream<T> as_stream(calls::Request<T> request) {
    return {std::move(request.call), std::move(request.read)};
}

[[nodiscard]] Error node_closed();

// worker_refused: skills or slots out of range.
[[nodiscard]] Result<node::TaskServeAsk> serve_request(const ServeOptions& options);

}  // namespace starling::detail
