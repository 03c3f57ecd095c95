// The first bytes on a connection to a relay (docs/internals/protocol.md, "Relays").
//
//   caller: 0xA8, the guest's node id
//   guest:  0xA7 ──> (challenge) ──> node id, session, signature
//
// Pure functions: thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/crypto.hpp"
#include "base/ids.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>

namespace starling::io {

inline constexpr std::uint8_t relay_guest_mark = 0xA7;
inline constexpr std::uint8_t relay_caller_mark = 0xA8;
// On a parked connection, the guest pings and the relay calls. The other side echoes each.
inline constexpr std::uint8_t relay_ping = 0;
inline constexpr std::uint8_t relay_call = 1;
inline constexpr std::chrono::seconds relay_silence_max{3};

// A guest begins a new session when its earlier connections can no longer work.
using RelaySession = Id<struct RelaySessionTag, 8>;

struct RelayChallenge {
    static constexpr std::size_t size = Hash256::size + NodeId::size;

    Hash256 nonce;
    NodeId relay;

    [[nodiscard]] Bytes bytes() const;
    // REQUIRES: bytes.size() == size.
    [[nodiscard]] static RelayChallenge of(ByteView bytes);

    [[nodiscard]] Bytes response(const SigningKey& guest, const MeshId& mesh,
                                 const RelaySession& session) const;
};

struct RelayGreeting {
    enum class Step : std::uint8_t { broken, read, challenge, caller, guest };

    Step step = Step::broken;
    std::size_t wanted = 0;  // the size that the greeting has at its next step
    NodeId guest{};
    RelaySession session{};
    Signature signature{};

    // `bytes` are all that have arrived. The reader never takes more than `wanted`.
    [[nodiscard]] static RelayGreeting of(ByteView bytes);
    [[nodiscard]] static Bytes call_for(const NodeId& guest);

    [[nodiscard]] bool responds_to(const RelayChallenge& challenge, const MeshId& mesh) const;
};

}  // namespace starling::io
