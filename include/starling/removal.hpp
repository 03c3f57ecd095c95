// Removing members from a mesh, and replacing the key that admits them.
//
//   sign_removal ──signed removal──> calls::remove_member at any other member ──> every member
//   calls::authority ──> sign_rotation ──signed rotation──> calls::rotate_authority
//
// A key file is the mesh's root key or its cluster secret.  It is read here and sent nowhere.
//
// Values and functions of their arguments and the file system: thread safe.
#pragma once

#include <starling/error.hpp>
#include <starling/export.hpp>
#include <starling/request.hpp>
#include <starling/token.hpp>

#include <chrono>
#include <cstdint>
#include <string>

namespace starling {

// The key that admits and removes members.
struct MeshAuthority {
    std::string mesh;  // the mesh's id
    std::string key;   // its public key: 64 hexadecimal digits
    std::uint32_t rotations = 0;
    std::uint32_t members = 0;  // that would stay after a rotation
    std::string members_hash;   // of their keys
};

struct RemovalOptions {
    bool force = false;  // also remove a voter without which the mesh never has a quorum again
    // How long to wait for the replacement of another voter, if this removal depends on it.
    std::chrono::nanoseconds timeout = std::chrono::seconds(30);
};

struct LeaveOptions {
    bool keep_tokens = false;  // the active tokens that this node has signed stay valid
};

struct MemberRemoval {
    std::string id;
    std::string name;            // empty if the member had none, or this node never met it
    bool known = false;          // it had been removed before, so nothing changed
    bool voter = false;          // it still has a seat, which the other voters will pass on
    bool held_secret = false;    // it joined with a cluster secret, so it can join again
    std::uint32_t notified = 0;  // the connected members to which this node sent the removal
};

// Signs the removal of the node with this id.  Errors: invalid, token_refused, and those of a key
// file.
[[nodiscard]] STARLING_EXPORT Result<std::string> sign_removal(const std::string& id,
                                                               const TokenSigner& signer);

// Signs the replacement of the key in `key_file` by the one in `new_key_file`.  Errors:
// root_key_foreign if the first is not the mesh's current key, invalid, and those of a key file.
[[nodiscard]] STARLING_EXPORT Result<std::string> sign_rotation(const MeshAuthority& authority,
                                                                const std::string& key_file,
                                                                const std::string& new_key_file);

namespace calls {

[[nodiscard]] STARLING_EXPORT Request<MeshAuthority> authority();

// Removes another member for ever.  It needs no quorum, and returns once the removal is durable at
// this node.  Errors: root_key_foreign, node_not_found, voter_needed, invalid, not_ready, and for
// an admin token token_refused, token_expired and token_revoked.
[[nodiscard]] STARLING_EXPORT Request<MemberRemoval> remove_member(
    const std::string& signed_removal, const RemovalOptions& options = {});

// Replaces the authority; the current members stay.  It needs a quorum.
// Errors: root_key_foreign, members_changed, too_large, no_quorum, timed_out, invalid.
[[nodiscard]] STARLING_EXPORT Request<MeshAuthority> rotate_authority(
    const std::string& signed_rotation, std::chrono::nanoseconds timeout = std::chrono::seconds(4));

// Hands over this node's vote and reservations, finishes its work, and removes it for ever.  Close
// the node then.  Work that has not finished after `timeout` goes to other nodes.
// Errors: voter_needed, not_ready, timed_out.
[[nodiscard]] STARLING_EXPORT Request<Unit> leave_forever(std::chrono::nanoseconds timeout,
                                                          const LeaveOptions& options);
[[nodiscard]] STARLING_EXPORT Request<Unit> leave_forever(
    std::chrono::nanoseconds timeout = std::chrono::minutes(2));

}  // namespace calls
}  // namespace starling
