// Calls of a local program to its node, each with a request struct.  The answer is the struct of
// the public API itself (include/starling); node/calls/ lists its fields.
//
//   program ──[number][request]──> NodeCore::on_call ──[true, answer] or [false, error]──> program
//
// A number below 255 takes one byte. A larger one takes two: 255, and the rest. A call that is made
// for an access token has a prefix: the number 343, and the id of the token. A context
// (starling/trace.hpp) is a second prefix: the number 370, two lengths, the traceparent and the
// agent. With a step, its number is 371, and the step follows after a length of two bytes. With
// the scopes of acts it is 372, and they follow the step in the same way.
//
// Invariants:
//   I1  Every call is answered: once, or as a stream whose last item says so (Answer::last).
//   I2  A number is never reused; frames between nodes stay below 128 (base/kinds.hpp).
//   I3  An answer fits into limits::frame_bytes, listings are cut (page_items, page_bytes); but one
//       with large values or the result of a task into limits::codec_bytes.
//
// Pure functions and values, thread safe.
#pragma once

#include "base/assert.hpp"
#include "base/bytes.hpp"
#include "base/codec.hpp"
#include "base/effects.hpp"
#include "base/fields.hpp"
#include "base/ids.hpp"
#include "base/moment.hpp"
#include "node/calls/footprint.hpp"
#include <starling/error.hpp>
#include <starling/trace.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

constexpr ErrorCode last_of(ErrorCode) {
    return ErrorCode::failed;
}

constexpr Changed last_of(Changed) {
    return Changed::unknown;
}

STARLING_DESCRIBE_LATER(Error, (code, name, message, hint, changed, agent, rule, cycle), field)

}  // namespace starling

namespace starling::node {

// Whether a call may change something that outlives it.
enum class Effect : std::uint8_t {
    none,
    some,
    kept,  // it begins something that needs room on the disk: refused when that is low
};

// A step may make a request, fail, and be retried with this effect. tests/combinations has a row
// for each request that is `once` or `again`.
enum class Repeat : std::uint8_t {
    once,      // It takes effect once for all tries of the step.
    again,     // It happens again, as every read does.
    worker,    // A worker or consumer reports on work that the node has given it.
    admin,     // An operator or a person sends it, and it sets a state instead of adding to one.
    shutdown,  // It belongs to stopping this node, and stores nothing that could be left behind.
};

// Whether the request may hold values above 64 KiB (node/core/large_requests.hpp).
enum class Values : std::uint8_t { small, large };

// How the request enters the answer to "why did this happen" (node/core/call_steps.hpp).
enum class Causes : std::uint8_t {
    none,      // It does not, or its service knows the cause from earlier requests.
    carried,   // The node puts the cause into the field that trace_field() returns.
    response,  // The node records a step when the response is a success.
};

// Declares a request. Its struct also names the type of its response, and has a footprint() if it
// has an effect (node/calls/footprint.hpp):
//
//   static constexpr Call call{141, Effect::none};  using Answer = EntryPage;
struct Call {
    consteval Call(std::uint16_t call_number, Effect call_effect, Repeat in_retry, Values sizes,
                   Causes tracing)
        : number(call_number),
          effect(call_effect),
          repeat(in_retry),
          values(sizes),
          causes(tracing) {}

    // Only a plain read may omit the other properties.
    consteval Call(std::uint16_t call_number, Effect call_effect)
        : Call(call_number, call_effect, Repeat::again, Values::small, Causes::none) {
        STARLING_ASSERT(call_effect == Effect::none);
    }

    std::uint16_t number;  // 128 to 510
    Effect effect;
    Repeat repeat;
    Values values;
    Causes causes;
};

// Where a request is made, as far as its node can tell. The calls of a group's handler, and of a
// run without a quorum, are those of a client.
enum class Place : std::uint8_t {
    client,
    step,
    leaving_node,  // It has sent its farewell, which the mesh has not confirmed.
};

enum class Admission : std::uint8_t {
    served,
    served_in_step,  // The node first derives the request's id from the step, if it has one.
    node_closed,     // The node refuses it with this error.
};

// A new place or kind of request does not compile until it has a verdict here.
[[nodiscard]] constexpr Admission admission_of(const Call& call, Place place) {
    if (place == Place::leaving_node && call.effect == Effect::none) return Admission::served;
    bool has_id = false;
    bool outlives_node = true;
    switch (call.repeat) {
        case Repeat::once:
        case Repeat::again:
            has_id = true;
            break;
        case Repeat::worker:
        case Repeat::admin:
            break;
        case Repeat::shutdown:
            outlives_node = false;
            break;
    }
    switch (place) {
        case Place::client:
            return Admission::served;
        case Place::step:
            return has_id ? Admission::served_in_step : Admission::served;
        case Place::leaving_node:
            break;
    }
    return outlives_node ? Admission::node_closed : Admission::served;
}

// ---- framing

inline constexpr std::uint16_t first_long_number = 255;

[[nodiscard]] Bytes number_bytes(std::uint16_t number);

inline constexpr std::size_t bearer_id_bytes = 16;

// The same call with only the rights of the token that has this id (calls/tokens.hpp).
[[nodiscard]] Bytes for_bearer(std::string_view id, ByteView request);

// The id of that token; empty for the call of a local program.
[[nodiscard]] std::string bearer_of(ByteView request);
[[nodiscard]] ByteView without_bearer(ByteView request);

// The same call with this context. It is returned unchanged if the context is empty, if the call
// already has one, or if it would become too long. REQUIRES: the call has no token prefix yet.
[[nodiscard]] Bytes with_context(const CallContext& context, Bytes request);

// Empty if the call has none.
[[nodiscard]] CallContext context_of_call(ByteView request);

// The number and the request.
[[nodiscard]] ByteView without_prefixes(ByteView request);

// The number of the call that these bytes make, or 0 if they are too short to have one.
[[nodiscard]] std::uint16_t number_of(ByteView request);

template <class Request>
[[nodiscard]] Bytes request_bytes(const Request& request) {
    Bytes bytes = number_bytes(Request::call.number);
    Writer out(bytes);
    request.encode(out);
    return bytes;
}

// Whether these bytes make this call.
template <class Request>
[[nodiscard]] bool is_call(ByteView request) {
    return number_of(request) == Request::call.number;
}

// The request itself; nothing when it is malformed or of another kind.
template <class Request>
[[nodiscard]] std::optional<Request> request_from(Decoder& decoder, ByteView request) {
    if (!is_call<Request>(request)) return std::nullopt;
    const std::size_t start = Request::call.number < first_long_number ? 1 : 2;
    return decoded<Request>(decoder, without_prefixes(request).subspan(start));
}

// Give these to Effects::answer: `out.answer(call, Ok{Status{...}})`.
template <class Payload>
struct Ok {
    Payload answer;

    void encode(Writer& out) const {
        out.list(2);
        out.boolean(true);
        write_field(out, answer);
    }
};
template <class Payload>
Ok(Payload) -> Ok<Payload>;

struct Failed {
    Error error;

    void encode(Writer& out) const;
};

// Takes the error out of an answer's fields.
[[nodiscard]] Error error_from(Reader& in);

template <class Payload>
[[nodiscard]] Result<Payload> answer_from(Decoder& decoder, ByteView bytes) {
    Reader in = decoder.parse(bytes);
    const bool fine = in.boolean();
    Payload payload;
    Error error;
    if (fine) {
        Reader fields = in.list(limits::codec_array);
        if constexpr (Described<Payload>)
            read_struct(fields, payload);
        else
            Payload::decode(fields, payload);
    } else {
        error = error_from(in);
    }
    if (!in.ok())
        return failure(ErrorCode::failed, "answer_malformed", "the node's response is malformed");
    if (!fine) return tl::unexpected<Error>(std::move(error));
    return payload;
}

// For calls that answer with nothing but success.
struct Done {
    STARLING_NO_FIELDS
};

}  // namespace starling::node
