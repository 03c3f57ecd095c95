#include "runtime/identity/invitation_messages.hpp"

#include "base/codec.hpp"
#include "base/limits.hpp"

#include <utility>

namespace starling::io {
namespace {

// The first byte of an answer.
constexpr std::uint8_t text_follows = 1;
constexpr std::uint8_t error_follows = 2;

}  // namespace

Bytes message_bytes(const GuestMessage& message) {
    Bytes bytes;
    Writer out(bytes);
    out.list(3);
    out.uint(static_cast<std::uint64_t>(message.errand));
    out.text(message.token);
    out.list(message.addresses.size());
    for (const std::string& address : message.addresses) out.text(address);
    return bytes;
}

std::optional<GuestMessage> guest_message_in(ByteView bytes) {
    Decoder decoder;
    Reader in = decoder.parse(bytes);
    GuestMessage message;
    const std::uint64_t errand = in.uint();
    message.token = in.text();
    Reader addresses = in.list(limits::addresses_per_member);
    while (addresses.remaining() > 0) {
        message.addresses.emplace_back(addresses.text(limits::address_bytes));
    }
    const bool known = errand == static_cast<std::uint64_t>(Errand::join) ||
                       errand == static_cast<std::uint64_t>(Errand::done);
    if (!in.ok() || !known) return std::nullopt;
    message.errand = static_cast<Errand>(errand);
    return message;
}

Bytes answer_bytes(const Result<std::string>& answer) {
    if (answer) {
        Bytes bytes{text_follows};
        append(bytes, view_of(*answer));
        return bytes;
    }
    const Error& error = answer.error();
    Bytes bytes{error_follows};
    Writer out(bytes);
    out.list(5);
    out.uint(static_cast<std::uint64_t>(error.code));
    out.text(error.name);
    out.text(error.message);
    out.text(error.hint);
    out.uint(static_cast<std::uint64_t>(error.changed));
    return bytes;
}

std::optional<Result<std::string>> answer_in(ByteView bytes) {
    if (bytes.empty()) return std::nullopt;
    const ByteView rest = bytes.subspan(1);
    if (bytes.front() == text_follows)
        return Result<std::string>(std::string(starling::text_of(rest)));
    if (bytes.front() != error_follows) return std::nullopt;
    Decoder decoder;
    Reader in = decoder.parse(rest);
    Error error;
    error.code = static_cast<ErrorCode>(in.uint(static_cast<std::uint64_t>(ErrorCode::failed)));
    error.name = in.text();
    error.message = in.text();
    error.hint = in.text();
    error.changed = static_cast<Changed>(in.uint(static_cast<std::uint64_t>(Changed::unknown)));
    if (!in.ok()) return std::nullopt;
    return Result<std::string>(tl::unexpected<Error>(std::move(error)));
}

}  // namespace starling::io
