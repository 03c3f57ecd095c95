// Identities and mesh files: they decide which nodes belong to a mesh, before any of them runs.
//
//   make_identity ──token──> make_mesh ──mesh file──> Node::open({.mesh_file = ..})
//                    token of a newcomer ──> certify ──certificate──> Node::admit, spread by gossip
//                                               └──mesh file for the newcomer
//
// These functions read and write files; none needs a running node.  Thread safe.
#pragma once

#include <starling/error.hpp>
#include <starling/export.hpp>
#include <starling/value.hpp>

#include <string>
#include <vector>

namespace starling {

// The identity of a node.  Its secret keys stay in the directory.
struct Identity {
    std::string id;     // 64 hexadecimal digits: its public key
    std::string token;  // its public keys and journal id with a checksum: what a mesh needs to know
    std::string directory;
};

// Makes a directory (mode 0700) with fresh keys and an empty journal.
// Error identity_exists: the directory has an identity already.  Nothing changed on failure.
[[nodiscard]] STARLING_EXPORT Result<Identity> make_identity(const std::string& directory);

// Error identity_missing: the directory has no identity.
[[nodiscard]] STARLING_EXPORT Result<Identity> read_identity(const std::string& directory);

struct MeshMember {
    std::string token;
    std::vector<std::string> addresses;  // host:port, at most four; may be empty with --join
};

struct NewMesh {
    std::string name{};
    std::vector<MeshMember>
        members{};                // at least one; the first 1 (of 1 or 2), 3 (of 3 or 4) or 5 vote
    std::string root_key_file{};  // written with mode 0600, never overwritten
};

// Makes a mesh and its root key; returns the text of its mesh file.  The root key can admit
// members: keep it away from the nodes.  Errors: bad_token, key_exists; nothing changed.
[[nodiscard]] STARLING_EXPORT Result<std::string> make_mesh(const NewMesh& mesh);

struct Admission {
    std::string id;           // of the newcomer
    std::string certificate;  // hexadecimal: give it to Node::admit of any member
    std::string mesh_file;    // for the newcomer
};

// Signs a certificate for a newcomer with the mesh's root key.  `mesh_file` is the text of a mesh
// file of this mesh; Node::mesh_file gives one.  Error root_key_foreign: the key is of another
// mesh.
[[nodiscard]] STARLING_EXPORT Result<Admission> certify(const std::string& mesh_file,
                                                        const MeshMember& newcomer,
                                                        const std::string& root_key_file);

// Whether certify() can sign with this key for this mesh.  Errors: root_key_foreign, and those of a
// key file that is missing, open to others or damaged.
[[nodiscard]] STARLING_EXPORT Result<void> check_root_key(const std::string& mesh_file,
                                                          const std::string& root_key_file);

// Signs a policy with the mesh's root key, for WriteOptions::root_signature.  `replaces` is the
// version of the policy that stands; empty: there is none.  Errors: those of a key file.
[[nodiscard]] STARLING_EXPORT Result<std::string> sign_policy(const Value& policy,
                                                              const std::string& replaces,
                                                              const std::string& root_key_file);

// The contents of a mesh file without its certificates.
struct MeshSummary {
    struct Entry {
        std::string id;
        std::vector<std::string> addresses;
    };

    std::string name;
    std::string id;              // 64 hexadecimal digits
    std::vector<Entry> members;  // in the order of their ids
};

[[nodiscard]] STARLING_EXPORT Result<MeshSummary> read_mesh(const std::string& mesh_file);

// Returns the same mesh file with other addresses for one of its members.  Error node_not_found:
// the file does not name this node.
[[nodiscard]] STARLING_EXPORT Result<std::string> with_addresses(
    const std::string& mesh_file, const std::string& id, const std::vector<std::string>& addresses);

}  // namespace starling
