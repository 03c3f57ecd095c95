#include "runtime/identity/invitation_line.hpp"

#include "base/codec.hpp"
#include "base/limits.hpp"
#include "runtime/identity/checked_word.hpp"
#include "runtime/os/address.hpp"

#include <algorithm>

namespace starling::io {
namespace {

constexpr WordForm line_form{"slj1_", "starling/v1/invitation"};

tl::unexpected<Error> bad_invitation(std::string_view text, const std::string& why) {
    constexpr std::size_t shown = 12;
    const std::string begin(text.empty() ? "an empty word" : text.substr(0, shown));
    return failure(
        ErrorCode::invalid, "bad_invitation",
        begin + (text.size() > shown ? "..." : "") + " is not a valid invitation: " + why,
        "copy the whole line that `starling invite` printed");
}

bool is_dialable(const std::string& text) {
    const auto address = parse_address(text);
    return address && address->port != 0;
}

}  // namespace

MeshMark mark_of(const MeshId& mesh) {
    MeshMark mark;
    copy_into(mark.bytes, mesh.view().first(MeshMark::size));
    return mark;
}

std::string text_of(const InvitationLine& line) {
    Bytes bytes;
    Writer out(bytes);
    out.list(4);
    out.id(line.host);
    out.id(line.secret);
    out.id(line.mesh);
    out.list(line.addresses.size());
    for (const std::string& address : line.addresses) out.text(address);
    return word_of(line_form, bytes);
}

Result<InvitationLine> parse_invitation(std::string_view text) {
    const auto bytes = bytes_in(line_form, text);
    if (!bytes) return bad_invitation(text, bytes.error());
    Decoder decoder;
    Reader in = decoder.parse(*bytes);
    InvitationLine line;
    line.host = in.id<CurveKey>();
    line.secret = in.id<GuestSecret>();
    line.mesh = in.id<MeshMark>();
    Reader addresses = in.list(limits::addresses_per_member);
    while (addresses.remaining() > 0) {
        line.addresses.emplace_back(addresses.text(limits::address_bytes));
    }
    const bool known =
        in.ok() && !line.addresses.empty() && std::ranges::all_of(line.addresses, is_dialable);
    if (!known) return bad_invitation(text, "another version of starling created it");
    return line;
}

}  // namespace starling::io
