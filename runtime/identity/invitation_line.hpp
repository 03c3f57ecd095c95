// The contents of the line that invites a machine into a mesh.
//
//   slj1_<base64url of [host key, guest secret, mesh mark, addresses], checksum>
//
//   host key      whoever answers must hold its secret half: a copy of the line does not suffice
//   guest secret  whoever asks must know it
//   mesh mark     the first bytes of the mesh's id: a node of this mesh is told from others
//   addresses     host:port, where the inviter listens
//
//   I1  A mistyped or shortened line is refused; see checked_word.hpp.
//
// The line is as good as a key until it was used.  Values and pure functions, thread safe.
#pragma once

#include "base/ids.hpp"
#include <starling/error.hpp>

#include <string>
#include <string_view>
#include <vector>

namespace starling::io {

using GuestSecret = Id<struct GuestSecretTag, 16>;
using MeshMark = Id<struct MeshMarkTag, 8>;

[[nodiscard]] MeshMark mark_of(const MeshId& mesh);

struct InvitationLine {
    CurveKey host;
    GuestSecret secret;
    MeshMark mesh;
    std::vector<std::string> addresses;  // 1 to 4

    friend bool operator==(const InvitationLine&, const InvitationLine&) = default;
};

[[nodiscard]] std::string text_of(const InvitationLine& line);

// Error invalid `bad_invitation`: says what is wrong with it.
[[nodiscard]] Result<InvitationLine> parse_invitation(std::string_view text);

}  // namespace starling::io
