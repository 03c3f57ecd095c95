// The state that HttpServer keeps for its TLS port and for each connection to it.
//
//   accepted ──first byte──> handshake ──> encrypted ──first request──> as any other connection
//      └── plain HTTP ──> tls_required
//
// Invariants:
//   I1  A connection has 10 s from its acceptance to complete its first request. At most 256 are
//       that new; the next one replaces the one that has come the least far.
//   I2  Remote connections have limits of their own, so they never lock out local clients.
//   I3  Incomplete requests larger than 64 KiB hold at most 256 MiB together.
//   I4  All connections of a session are closed when it has sent no request for its term. A client
//       names its session in the header `Starling-Session: ID;term=MILLISECONDS`.
//   I5  A request with that header on another port comes through a proxy. Its connection gets a
//       RemotePeer too, because the client relies on I4 and on Exchange::promise_for.
//   I6  A stream with the header `Starling-Stream: chunked` is sent in chunks, and its connection
//       takes the next request after it. A lock would otherwise cost a handshake. The client ends
//       such a stream with a line feed.
//
// Not thread safe.
#pragma once

#include "server/http/certificate.hpp"
#include "server/http/tls.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

namespace starling::cli {

inline constexpr std::size_t remote_greeting_max = 256;
inline constexpr std::size_t remote_connections_max = 1024;  // that ask, or say nothing
inline constexpr std::size_t remote_small_request = 64 * 1024;
inline constexpr std::size_t remote_buffered_max = 256 * 1024 * 1024;

struct RemotePort {
    const ServerCertificate* certificate = nullptr;  // null without a TLS port
    std::uint64_t handshakes_failed = 0;
    std::uint64_t sessions_expired = 0;
};

struct RemoteSession {
    std::string header;
    std::chrono::milliseconds term{};
    std::chrono::steady_clock::time_point heard{};
    bool has_expired = false;
};

struct RemotePeer {
    enum class Stage : std::uint8_t { accepted, plain, handshake, encrypted };

    TlsStream tls{};
    std::chrono::steady_clock::time_point accepted{};
    Stage stage = Stage::accepted;
    bool has_asked = false;
    std::size_t request_bytes = 0;  // of the incomplete request
    std::shared_ptr<RemoteSession> session{};
    std::chrono::steady_clock::time_point promised_until{};  // see Exchange::promise_for
    bool has_said_goodbye = false;
};

}  // namespace starling::cli
