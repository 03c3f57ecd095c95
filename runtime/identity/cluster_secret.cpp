#include "runtime/identity/cluster_secret.hpp"

#include "base/characters.hpp"
#include "base/hash.hpp"
#include "runtime/identity/checked_word.hpp"
#include "runtime/identity/identity.hpp"
#include "runtime/identity/key_file.hpp"

#include <sodium.h>

#include <array>
#include <string_view>
#include <utility>

namespace starling::io {
namespace {

constexpr WordForm secret_form{"sls1_", "starling/v1/cluster/secret"};
constexpr std::size_t cluster_secret_bytes = 32;
constexpr std::size_t secret_file_bytes_max = 4096;

// Wipes the text.
Result<SigningKey::Seed> root_seed_of(std::string& text, const std::string& path) {
    const auto word = trimmed_text(text);
    auto bytes = bytes_in(secret_form, word.value_or(""));
    sodium_memzero(text.data(), text.size());
    if (bytes && bytes->size() == cluster_secret_bytes) {
        const Hash256 seed = Hasher("starling/v1/cluster/root").add(ByteView(*bytes)).finish();
        sodium_memzero(bytes->data(), bytes->size());
        return seed.bytes;
    }
    const std::string refused = path + " is not a valid cluster secret: ";
    if (!word) {
        return failure(ErrorCode::invalid, "bad_secret", refused + word.error().message,
                       word.error().hint);
    }
    const std::string why = bytes ? "it has the wrong length" : bytes.error();
    return failure(ErrorCode::invalid, "bad_secret",
                   refused + (word->empty() ? "it is empty" : why),
                   "copy the file again, or create a secret with starling cluster secret");
}

}  // namespace

std::string new_cluster_secret() {
    std::array<std::uint8_t, cluster_secret_bytes> bytes{};
    randombytes_buf(bytes.data(), bytes.size());
    std::string word = word_of(secret_form, bytes);
    sodium_memzero(bytes.data(), bytes.size());
    return word;
}

SigningKey::Seed root_seed_in(std::string secret) {
    return root_seed_of(secret, "a new secret").value();
}

Result<SigningKey::Seed> read_cluster_secret(const std::string& path) {
    // The errors of read_file() would quote it.
    if (path.starts_with(secret_form.prefix) && !file_exists(path)) {
        return failure(ErrorCode::invalid, "bad_secret",
                       "the secret itself was given instead of the path of its file",
                       "store the secret in a file, and pass that file's path");
    }
    auto text = read_file(path, secret_file_bytes_max);
    if (!text) return tl::unexpected<Error>(text.error());
    return root_seed_of(*text, path);
}

Result<SigningKey::Seed> read_root_key(const std::string& path) {
    if (path.starts_with(secret_form.prefix) && !file_exists(path)) {
        return read_cluster_secret(path);
    }
    auto text = read_file(path, secret_file_bytes_max);
    if (text && trimmed_text(*text).value_or("").starts_with(secret_form.prefix)) {
        return root_seed_of(*text, path);
    }
    auto seed = key_in_file(path, std::move(text));
    if (!seed && seed.error().name == "key_missing") {
        seed.error().hint = "pass the path of the mesh's root key or cluster secret";
    }
    return seed;
}

}  // namespace starling::io
