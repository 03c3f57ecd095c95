// The cluster secret: one line from which every holder derives the root key of a mesh.
//
//   sls1_<base64url of 32 random bytes, checksum> ──hash──> the seed of the root key
//
// Errors never quote the contents of a file. Thread safe.
#pragma once

#include "base/crypto.hpp"
#include <starling/error.hpp>

#include <string>

namespace starling::io {

// The line, without its end.
[[nodiscard]] std::string new_cluster_secret();

// REQUIRES: it is a result of new_cluster_secret().
[[nodiscard]] SigningKey::Seed root_seed_in(std::string secret);

// Errors: bad_secret, and those of read_file().
[[nodiscard]] Result<SigningKey::Seed> read_cluster_secret(const std::string& path);

// Reads a root key file or a secret file. Errors: bad_secret, and those of read_key().
[[nodiscard]] Result<SigningKey::Seed> read_root_key(const std::string& path);

}  // namespace starling::io
