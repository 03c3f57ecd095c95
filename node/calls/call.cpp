#include "node/calls/call.hpp"

namespace starling::node {

Bytes number_bytes(std::uint16_t number) {
    if (number < first_long_number) return {static_cast<std::uint8_t>(number)};
    return {first_long_number, static_cast<std::uint8_t>(number - first_long_number)};
}

std::uint16_t number_of(ByteView request) {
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
