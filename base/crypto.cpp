#include "base/crypto.hpp"

#include "base/assert.hpp"
#include "base/hash.hpp"

#include <sodium.h>

namespace starling {
namespace {

Hash256 digest_of(std::string_view domain, ByteView bytes) {
    return Hasher(domain).add(bytes).finish();
}

[[noreturn]] void draw_entropy() {
    assertion_failed("a simulation draws no entropy", __FILE__, __LINE__);
}

using CipherNonce = std::array<std::uint8_t, crypto_aead_xchacha20poly1305_ietf_NPUBBYTES>;
constexpr std::size_t cipher_tag_bytes = crypto_aead_xchacha20poly1305_ietf_ABYTES;

CipherNonce cipher_nonce_of(std::uint64_t number) {
    CipherNonce nonce{};
    store_u64(nonce, number);
    return nonce;
}

// What libsodium asks instead of the system (libsodium's randombytes.h).
randombytes_implementation no_entropy = {
    .implementation_name = [] { return "none"; },
    .random = []() -> std::uint32_t { draw_entropy(); },
    .stir = nullptr,
    .uniform = nullptr,
    .buf = [](void*, std::size_t) { draw_entropy(); },
    .close = nullptr,
};

}  // namespace

void forbid_entropy() {
    STARLING_ASSERT(sodium_init() >= 0);  // draws for itself, once
    STARLING_ASSERT(randombytes_set_implementation(&no_entropy) == 0);
}

SigningKey::SigningKey(const Seed& seed) {
    STARLING_ASSERT(sodium_init() >= 0);
    crypto_sign_seed_keypair(id_.bytes.data(), secret_.data(), seed.data());
}

SigningKey::~SigningKey() {
    sodium_memzero(secret_.data(), secret_.size());
}

Signature SigningKey::sign(std::string_view domain, ByteView bytes) const {
    const Hash256 digest = digest_of(domain, bytes);
    Signature signature;
    crypto_sign_detached(signature.bytes.data(), nullptr, digest.bytes.data(), Hash256::size,
                         secret_.data());
    return signature;
}

std::optional<Hash256> SigningKey::secret_with(const NodeId& other) const {
    CurveKey theirs;
    if (crypto_sign_ed25519_pk_to_curve25519(theirs.bytes.data(), other.bytes.data()) != 0) {
        return std::nullopt;
    }
    std::array<std::uint8_t, crypto_scalarmult_SCALARBYTES> own{};
    crypto_sign_ed25519_sk_to_curve25519(own.data(), secret_.data());
    Hash256 secret;
    const int failed = crypto_scalarmult(secret.bytes.data(), own.data(), theirs.bytes.data());
    sodium_memzero(own.data(), own.size());
    return failed == 0 ? std::optional(secret) : std::nullopt;
}

Bytes encrypted(const Hash256& key, std::uint64_t nonce, ByteView context, ByteView plain) {
    Bytes cipher(plain.size() + cipher_tag_bytes);
    crypto_aead_xchacha20poly1305_ietf_encrypt(cipher.data(), nullptr, plain.data(), plain.size(),
                                               context.data(), context.size(), nullptr,
                                               cipher_nonce_of(nonce).data(), key.bytes.data());
    return cipher;
}

std::optional<Bytes> decrypted(const Hash256& key, std::uint64_t nonce, ByteView context,
                               ByteView cipher) {
    if (cipher.size() < cipher_tag_bytes) return std::nullopt;
    Bytes plain(cipher.size() - cipher_tag_bytes);
    const int failed = crypto_aead_xchacha20poly1305_ietf_decrypt(
        plain.data(), nullptr, nullptr, cipher.data(), cipher.size(), context.data(),
        context.size(), cipher_nonce_of(nonce).data(), key.bytes.data());
    return failed == 0 ? std::optional(std::move(plain)) : std::nullopt;
}

bool Verifier::verify(const NodeId& signer, std::string_view domain, ByteView bytes,
                      const Signature& signature) const {
    const Hash256 digest = digest_of(domain, bytes);
    return crypto_sign_verify_detached(signature.bytes.data(), digest.bytes.data(), Hash256::size,
                                       signer.bytes.data()) == 0;
}

}  // namespace starling
