// The frames between a node that consults an agent and the nodes that may have its handler.
//
//   HandlerSought ──>   <── HandlerFound, and again when a handler registers within 10 s
//   ConsultOpened ──>   <── ConsultReplied: with the answer, or `working` to a repetition
//                       <── ConsultReplied: `queued` if it must wait, `working` when it starts
//   ConsultPolled ──>   <── ConsultReplied
//   ConsultClosed ──>       after the answer, a timeout or a cancellation
//
// Any frame may be lost. The requesting node repeats its frames, and all are idempotent.
//
// Values, thread safe to read.
#pragma once

#include "base/fields.hpp"
#include "base/kinds.hpp"
#include "base/limits.hpp"

#include <cstdint>
#include <string>
#include <string_view>

namespace starling::node {

inline constexpr std::size_t consults_open_max = 4096;  // on either side, at one node
inline constexpr Duration consult_time_max = std::chrono::hours{30 * 24};

struct HandlerName {
    std::string agent;
    std::string topic;

    friend auto operator<=>(const HandlerName&, const HandlerName&) = default;

    STARLING_FIELDS(agent, topic)
};

// Names a request among those of its node.
struct ConsultNumber {
    std::uint64_t run = 0;  // differs after each start of the node
    std::uint64_t count = 0;

    STARLING_FIELDS(run, count)
};

struct HandlerSought {
    static constexpr Kind kind = Kind::handler_sought;
    static constexpr std::string_view name = "handler_sought";
    static constexpr std::size_t body_bytes = 4096;

    HandlerName handler;

    STARLING_FIELDS(handler)
};

struct HandlerFound {
    static constexpr Kind kind = Kind::handler_found;
    static constexpr std::string_view name = "handler_found";
    static constexpr std::size_t body_bytes = 4096;

    HandlerName handler;
    bool is_here = false;

    STARLING_FIELDS(handler, is_here)
};

struct ConsultOpened {
    static constexpr Kind kind = Kind::consult_opened;
    static constexpr std::string_view name = "consult_opened";
    static constexpr std::size_t body_bytes = limits::body_bytes - 4096;

    ConsultNumber number;
    HandlerName handler;
    Value data{};
    Duration within{};
    std::string trace{};
    Bytes position{};
    bool behind = false;

    STARLING_FIELDS(number, handler, data, within, trace, position, behind)
};

struct ConsultPolled {
    static constexpr Kind kind = Kind::consult_polled;
    static constexpr std::string_view name = "consult_polled";
    static constexpr std::size_t body_bytes = 4096;

    ConsultNumber number;

    STARLING_FIELDS(number)
};

enum class ConsultState : std::uint8_t {
    working,
    answered,
    failed,
    absent,   // the node has no such handler, or has lost it
    unknown,  // the node does not have the request: send it again
    queued,   // a conflict waits for a free slot, and its time has not begun
};

constexpr ConsultState last_of(ConsultState) {
    return ConsultState::queued;
}

struct ConsultReplied {
    static constexpr Kind kind = Kind::consult_replied;
    static constexpr std::string_view name = "consult_replied";
    static constexpr std::size_t body_bytes = 96 * 1024;

    ConsultNumber number;
    ConsultState state{};
    Value value{};
    std::string reason{};

    STARLING_FIELDS(number, state, value, reason)
};

struct ConsultClosed {
    static constexpr Kind kind = Kind::consult_closed;
    static constexpr std::string_view name = "consult_closed";
    static constexpr std::size_t body_bytes = 4096;

    ConsultNumber number;

    STARLING_FIELDS(number)
};

}  // namespace starling::node
