// A call to a node as a value. The functions in namespace starling::calls make these values, and
// every C++ interface accepts them:
//
//   Pending<T> answer = node.ask(request);       an embedded or connected Node
//   c.ask(request, [](Result<T> answer) {..});   the Ctx of an agent, real or simulated
//
// An invalid argument does not fail here. The error is kept, and is the answer of the call.
//
// Values, thread safe.
#pragma once

#include <starling/error.hpp>
#include <starling/export.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <span>
#include <vector>

namespace starling {

// The answer of a call that only succeeds or fails.
struct STARLING_EXPORT Unit {};

namespace detail {

struct EncodedCall {
    std::vector<std::uint8_t> bytes;
    bool may_change = false;  // whether the outcome is unknown after a timeout
};

// `now` is the time since boot at which the answer is read: a lease runs on until then.
template <class T>
using ReadAnswer =
    std::function<Result<T>(std::span<const std::uint8_t> body, std::chrono::nanoseconds now)>;

}  // namespace detail

namespace calls {

// A call with one answer, for Node::ask and Ctx::ask.
template <class T>
struct Request {
    Result<detail::EncodedCall> call;
    detail::ReadAnswer<T> read;
};

// A call with a sequence of answers, for Node::follow and Ctx::follow. An error ends it.
template <class T>
struct Stream {
    Result<detail::EncodedCall> call;
    detail::ReadAnswer<T> read;
};

}  // namespace calls
}  // namespace starling
