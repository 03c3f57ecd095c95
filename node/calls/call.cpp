#include "node/calls/call.hpp"

namespace starling::node {
namespace {

constexpr std::uint16_t bearer_number = 343;
constexpr std::size_t bearer_prefix_bytes = 2 + bearer_id_bytes;

bool has_bearer(ByteView request) {
    return request.size() >= bearer_prefix_bytes && request[0] == first_long_number &&
           request[1] == bearer_number - first_long_number;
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

std::uint16_t number_of(ByteView request) {
    request = without_bearer(request);
    if (request.empty()) return 0;
    if (request[0] < first_long_number) return request[0];
    return request.size() < 2 ? 0 : static_cast<std::uint16_t>(first_long_number + request[1]);
}

void Failed::encode(Writer& out) const {
    out.list(8);
    out.boolean(false);
    write_field(out, error.code);
    out.text(error.name);
    out.text(error.message);
    out.text(error.hint);
    write_field(out, error.changed);
    out.text(error.agent);
    out.text(error.rule);
}

Error error_from(Reader& in) {
    Error error;
    read_fields(in, error.code, error.name, error.message, error.hint, error.changed, error.agent,
                error.rule);
    return error;
}

}  // namespace starling::node
