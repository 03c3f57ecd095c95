// A question and its answer between a host and a guest who know each other by an invitation:
// encrypted, and each side sure of the other.
//
//   guest: a fresh pair (e, E), the host's key H and the secret p of the line
//
//   SealedQuestion ──E, box(k1, text)──> answer_to ──F, box(k2, text)──> open
//
//       k1 = hash(p, e*H, E, H)    takes the secret to make, and the host's key to read
//       k2 = hash(k1, f*E, F)      takes the host's key to make, and the guest's e to read
//
// Invariants:
//   I1  Each key seals one text: the nonce is zero.
//   I2  Bytes of anybody who does not know the line open to nothing.
//   I3  A recorded question can be sent again, but only its first sender can read an answer.  So a
//       host does the same for the same question.
//   I4  Who learns the line later cannot read what was recorded.
//
// Draws entropy.  Values, not thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/ids.hpp"
#include "runtime/identity/invitation_line.hpp"
#include "runtime/os/curve_pair.hpp"

#include <array>
#include <optional>

namespace starling::io {

// A key for one box; wiped.
class BoxKey {
public:
    BoxKey() = default;
    explicit BoxKey(const Hash256& bytes);
    BoxKey(const BoxKey&) = default;
    BoxKey& operator=(const BoxKey&) = default;
    ~BoxKey();

    [[nodiscard]] ByteView view() const { return bytes_; }

private:
    std::array<std::uint8_t, 32> bytes_{};
};

// The most that a sealed text has more than the text.
inline constexpr std::size_t sealed_more = 48;

[[nodiscard]] CurvePair random_pair();

// The question of a guest.
class SealedQuestion {
public:
    SealedQuestion(const CurveKey& host, const GuestSecret& secret, ByteView text);

    [[nodiscard]] const Bytes& sealed() const { return sealed_; }

    // Nothing when the host did not make this answer for this question.
    [[nodiscard]] std::optional<Bytes> open(ByteView answer) const;

private:
    CurvePair own_;
    BoxKey key_;
    Bytes sealed_;
};

// A question as the host read it.
struct OpenedQuestion {
    Bytes text;
    CurveKey guest;  // E
    BoxKey key;      // k1
};

// Nothing when its sender does not know the line.
[[nodiscard]] std::optional<OpenedQuestion> read_question(const CurvePair& host,
                                                          const GuestSecret& secret,
                                                          ByteView sealed);

[[nodiscard]] Bytes answer_to(const OpenedQuestion& asked, ByteView text);

}  // namespace starling::io
