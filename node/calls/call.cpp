#include "node/calls/call.hpp"

#include "base/characters.hpp"
#include "base/limits.hpp"

namespace starling::node {
namespace {

constexpr std::uint16_t bearer_number = 343;
constexpr std::size_t bearer_prefix_bytes = 2 + bearer_id_bytes;

bool has_bearer(ByteView request) {
    return request.size() >= bearer_prefix_bytes && request[0] == first_long_number &&
           request[1] == bearer_number - first_long_number;
}

constexpr std::uint16_t context_number = 370;
constexpr std::size_t context_header_bytes = 4;  // the number and two lengths
constexpr std::size_t context_text_max = 255;
// Each of the next numbers adds a long text: first the step, then the scopes of acts.
constexpr int long_texts_max = 2;
constexpr std::size_t long_length_bytes = 2;
constexpr std::size_t long_text_max = 0xffff;

// REQUIRES: the call has no token prefix.
std::size_t context_prefix_size(ByteView request) {
    if (request.size() < context_header_bytes || request[0] != first_long_number) return 0;
    int long_texts = first_long_number + request[1] - context_number;
    if (long_texts < 0 || long_texts > long_texts_max) return 0;
    std::size_t size = context_header_bytes + request[2] + request[3];
    for (; long_texts > 0; --long_texts) {
        if (size + long_length_bytes > request.size()) return 0;
        size += long_length_bytes + std::size_t{request[size]} * 256 + request[size + 1];
    }
    return size <= request.size() ? size : 0;
}

void append_long_text(Bytes& bytes, std::string_view text) {
    text = text.substr(0, long_text_max);
    bytes.push_back(static_cast<std::uint8_t>(text.size() / 256));
    bytes.push_back(static_cast<std::uint8_t>(text.size() % 256));
    append(bytes, view_of(text));
}

std::string take_long_text(ByteView& rest) {
    if (rest.empty()) return {};
    const ByteView text = rest.subspan(long_length_bytes, std::size_t{rest[0]} * 256 + rest[1]);
    rest = rest.subspan(long_length_bytes + text.size());
    return std::string(text_of(text));
}

ByteView context_text(std::string_view text) {
    return view_of(text_start(text, context_text_max));
}

}  // namespace

Bytes number_bytes(std::uint16_t number) {
    if (number < first_long_number) return {static_cast<std::uint8_t>(number)};
    return {first_long_number, static_cast<std::uint8_t>(number - first_long_number)};
}

Bytes for_bearer(std::string_view id, ByteView request) {
    Bytes bytes = number_bytes(bearer_number);
    append(bytes, view_of(id));
    bytes.resize(bearer_prefix_bytes);
    append(bytes, request);
    return bytes;
}

std::string bearer_of(ByteView request) {
    if (!has_bearer(request)) return {};
    return std::string(text_of(request.subspan(2, bearer_id_bytes)));
}

ByteView without_bearer(ByteView request) {
    return has_bearer(request) ? request.subspan(bearer_prefix_bytes) : request;
}

Bytes with_context(const CallContext& context, Bytes request) {
    const ByteView traceparent = context_text(context.traceparent);
    const ByteView agent = context_text(context.agent);
    if (context.empty() || context_prefix_size(request) != 0) return request;
    const int long_texts = !context.act.empty() ? 2 : context.step.empty() ? 0 : 1;
    Bytes bytes;
    bytes.reserve(context_header_bytes + traceparent.size() + agent.size() +
                  long_texts_max * long_length_bytes + context.step.size() + context.act.size());
    bytes.push_back(first_long_number);
    bytes.push_back(static_cast<std::uint8_t>(context_number + long_texts - first_long_number));
    bytes.push_back(static_cast<std::uint8_t>(traceparent.size()));
    bytes.push_back(static_cast<std::uint8_t>(agent.size()));
    for (const ByteView part : {traceparent, agent}) append(bytes, part);
    if (long_texts > 0) append_long_text(bytes, context.step);
    if (long_texts > 1) append_long_text(bytes, context.act);
    if (bearer_prefix_bytes + bytes.size() + request.size() > limits::call_bytes) return request;
    request.insert(request.begin(), bytes.begin(), bytes.end());
    return request;
}

CallContext context_of_call(ByteView request) {
    request = without_bearer(request);
    const std::size_t size = context_prefix_size(request);
    if (size == 0) return {};
    const ByteView texts = request.first(size).subspan(context_header_bytes);
    ByteView rest = texts.subspan(std::size_t{request[2]} + request[3]);
    return {std::string(text_of(texts.first(request[2]))),
            std::string(text_of(texts.subspan(request[2], request[3]))), take_long_text(rest),
            take_long_text(rest)};
}

ByteView without_prefixes(ByteView request) {
    request = without_bearer(request);
    return request.subspan(context_prefix_size(request));
}

std::uint16_t number_of(ByteView request) {
    request = without_prefixes(request);
    if (request.empty()) return 0;
    if (request[0] < first_long_number) return request[0];
    return request.size() < 2 ? 0 : static_cast<std::uint16_t>(first_long_number + request[1]);
}

void Failed::encode(Writer& out) const {
    // Released clients know at most the cycle, and ignore the elements that follow it.
    const bool has_field = !error.field.empty();
    const bool has_cycle = has_field || !error.cycle.empty();
    out.list(8U + (has_cycle ? 1U : 0U) + (has_field ? 1U : 0U));
    out.boolean(false);
    write_field(out, error.code);
    out.text(error.name);
    out.text(error.message);
    out.text(error.hint);
    write_field(out, error.changed);
    out.text(error.agent);
    out.text(error.rule);
    if (has_cycle) write_field(out, error.cycle);
    if (has_field) out.text(error.field);
}

Error error_from(Reader& in) {
    Error error;
    read_fields(in, error.code, error.name, error.message, error.hint, error.changed, error.agent,
                error.rule);
    if (in.remaining() > 0) read_field(in, error.cycle);
    if (in.remaining() > 0) read_field(in, error.field);
    return error;
}

}  // namespace starling::node
