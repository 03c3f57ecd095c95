// Signs removals and rotations with a key from a file.
#include "gossip/revocations.hpp"
#include "node/kit/token_grant.hpp"
#include "runtime/identity/cluster_secret.hpp"
#include <starling/removal.hpp>

namespace starling {

Result<std::string> sign_removal(const std::string& id, const TokenSigner& signer) {
    const auto removed = NodeId::from_hex(id);
    if (!removed) {
        return failure(ErrorCode::invalid, "invalid", "a node id has 64 hexadecimal digits",
                       "starling members --json lists the ids");
    }
    if (signer.root_key_file.empty() == signer.admin_token.empty()) {
        return failure(ErrorCode::invalid, "invalid", "a removal needs exactly one signer",
                       "set either root_key_file or admin_token");
    }
    if (signer.root_key_file.empty()) {
        return node::parse_access_token(signer.admin_token).map([&](const node::HeldToken& token) {
            return to_hex(encoded(gossip::make_removal(*removed, token.key, encoded(token.chain))));
        });
    }
    return io::read_root_key(signer.root_key_file).map([&](const SigningKey::Seed& seed) {
        return to_hex(encoded(gossip::make_removal(*removed, SigningKey(seed))));
    });
}

Result<std::string> sign_rotation(const MeshAuthority& authority, const std::string& key_file,
                                  const std::string& new_key_file) {
    const auto mesh = MeshId::from_hex(authority.mesh);
    const auto members = Hash256::from_hex(authority.members_hash);
    if (!mesh || !members) {
        return failure(ErrorCode::invalid, "invalid", "the description of the authority is damaged",
                       "pass the result of calls::authority()");
    }
    const auto seed = io::read_root_key(key_file);
    if (!seed) return tl::unexpected<Error>(seed.error());
    const SigningKey current(*seed);
    if (current.id().hex() != authority.key) {
        return failure(ErrorCode::invalid, "root_key_foreign",
                       key_file + " does not hold the current key of this mesh",
                       "use the mesh's current root key or cluster secret");
    }
    return io::read_root_key(new_key_file).map([&](const SigningKey::Seed& next) {
        return to_hex(encoded(gossip::make_rotation(*mesh, authority.rotations + 1ULL, *members,
                                                    current, SigningKey(next))));
    });
}

}  // namespace starling
