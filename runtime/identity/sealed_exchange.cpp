#include "runtime/identity/sealed_exchange.hpp"

#include "base/assert.hpp"
#include "base/hash.hpp"

#include <sodium.h>

namespace starling::io {
namespace {

constexpr std::array<std::uint8_t, crypto_secretbox_NONCEBYTES> nonce{};  // I1
static_assert(sealed_more == CurveKey::size + crypto_secretbox_MACBYTES);

using Shared = std::array<std::uint8_t, crypto_scalarmult_BYTES>;

// False for a key that would make a secret that everybody knows.
bool agree(Shared& shared, const CurvePair& own, const CurveKey& other) {
    return crypto_scalarmult(shared.data(), own.secret.data(), other.bytes.data()) == 0;
}

BoxKey question_key(const GuestSecret& secret, const Shared& shared, const CurveKey& guest,
                    const CurveKey& host) {
    return BoxKey(Hasher("starling/v1/invitation/question")
                      .add(secret.view())
                      .add(shared)
                      .add(guest.view())
                      .add(host.view())
                      .finish());
}

BoxKey answer_key(const BoxKey& question, const Shared& shared, const CurveKey& answerer) {
    return BoxKey(Hasher("starling/v1/invitation/answer")
                      .add(question.view())
                      .add(shared)
                      .add(answerer.view())
                      .finish());
}

// The public key of the sender's fresh pair, and the text in its box.
Bytes sealed_with(const BoxKey& key, const CurveKey& sender, ByteView text) {
    Bytes sealed = copy_of(sender.view());
    sealed.resize(text.size() + sealed_more);
    STARLING_ASSERT(crypto_secretbox_easy(sealed.data() + CurveKey::size, text.data(), text.size(),
                                          nonce.data(), key.view().data()) == 0);
    return sealed;
}

std::optional<Bytes> opened_with(const BoxKey& key, ByteView sealed) {
    const ByteView box = sealed.subspan(CurveKey::size);
    Bytes text(box.size() - crypto_secretbox_MACBYTES);
    const int opened = crypto_secretbox_open_easy(text.data(), box.data(), box.size(), nonce.data(),
                                                  key.view().data());
    if (opened != 0) return std::nullopt;
    return text;
}

}  // namespace

BoxKey::BoxKey(const Hash256& bytes) : bytes_(bytes.bytes) {}

BoxKey::~BoxKey() {
    sodium_memzero(bytes_.data(), bytes_.size());
}

CurvePair random_pair() {
    CurvePair::Secret secret{};
    randombytes_buf(secret.data(), secret.size());
    const CurvePair pair = CurvePair::of(secret);
    sodium_memzero(secret.data(), secret.size());
    return pair;
}

SealedQuestion::SealedQuestion(const CurveKey& host, const GuestSecret& secret, ByteView text)
    : own_(random_pair()) {
    Shared shared{};
    // A host key that agrees on nothing comes from a line that nobody made: no answer will open.
    static_cast<void>(agree(shared, own_, host));
    key_ = question_key(secret, shared, own_.key, host);
    sealed_ = sealed_with(key_, own_.key, text);
}

std::optional<Bytes> SealedQuestion::open(ByteView answer) const {
    if (answer.size() < sealed_more) return std::nullopt;
    const CurveKey answerer = *CurveKey::from_bytes(answer.first(CurveKey::size));
    Shared shared{};
    if (!agree(shared, own_, answerer)) return std::nullopt;
    return opened_with(answer_key(key_, shared, answerer), answer);
}

std::optional<OpenedQuestion> read_question(const CurvePair& host, const GuestSecret& secret,
                                            ByteView sealed) {
    if (sealed.size() < sealed_more) return std::nullopt;
    const CurveKey guest = *CurveKey::from_bytes(sealed.first(CurveKey::size));
    Shared shared{};
    if (!agree(shared, host, guest)) return std::nullopt;
    const BoxKey key = question_key(secret, shared, guest, host.key);
    auto text = opened_with(key, sealed);
    if (!text) return std::nullopt;
    return OpenedQuestion{std::move(*text), guest, key};
}

Bytes answer_to(const OpenedQuestion& asked, ByteView text) {
    const CurvePair own = random_pair();
    Shared shared{};
    STARLING_ASSERT(agree(shared, own, asked.guest));  // it agreed with another key
    return sealed_with(answer_key(asked.key, shared, own.key), own.key, text);
}

}  // namespace starling::io
