// Plain TCP connections with deadlines, and messages on them that say how long they are.
//
//   message = length u32 big-endian, bytes
//
//   dial ──> send_sized ──> receive_sized            listen_on ──accept──> SizedInput
//
// Invariants:
//   I1  No call waits beyond its deadline.
//   I2  Memory grows with the bytes that came, never with the length that was announced.
//
// Functions are thread safe; a SizedInput belongs to one thread.
#pragma once

#include "base/bytes.hpp"
#include "base/moment.hpp"
#include "runtime/os/address.hpp"
#include "runtime/os/descriptor.hpp"

#include <tl/expected.hpp>

#include <cstdint>
#include <optional>

namespace starling::io {

// Both give errno on failure.  Port 0 takes a free one; own_end() tells it.  "::" takes IPv4 as
// well, and that alone on a machine without IPv6.
[[nodiscard]] tl::expected<Descriptor, int> listen_on(const Endpoint& at, int callers_waiting = 16);
[[nodiscard]] tl::expected<Descriptor, int> dial(const Endpoint& to, BootTime deadline);
// The socket becomes writable when the connection has been made or has failed.
[[nodiscard]] tl::expected<Descriptor, int> begin_dial(const Endpoint& to);

// Sends without delay, and notices a silent peer as ZeroMQ's sockets do (set_link_options).
void tune_as_link(int socket);

// These three do not wait, and fail when the connection has ended. receive_now() appends up to
// `bytes_max` bytes. send_whole() is for a few bytes, and also fails if they do not fit.
[[nodiscard]] bool receive_now(const Descriptor& socket, Bytes& bytes, std::size_t bytes_max);
[[nodiscard]] std::optional<std::size_t> send_now(const Descriptor& socket, ByteView bytes);
[[nodiscard]] bool send_whole(const Descriptor& socket, ByteView bytes);

// The address of this end of a connection, or of a listener.
[[nodiscard]] Endpoint own_end(const Descriptor& socket);

// For poll(): a minute at most, and at least 1, so that nobody spins before a deadline.
[[nodiscard]] int poll_ms(BootTime deadline);

// Waits until one of these poll() events happened or the deadline is over; whether one did.
[[nodiscard]] bool wait_for(const Descriptor& socket, short events, BootTime deadline);

[[nodiscard]] bool send_sized(const Descriptor& socket, ByteView message, BootTime deadline);

// Nothing when the other side ended, was too slow, or announced more than `bytes_max`.
[[nodiscard]] std::optional<Bytes> receive_sized(const Descriptor& socket, std::size_t bytes_max,
                                                 BootTime deadline);

// One message on its way in.
class SizedInput {
public:
    enum class State : std::uint8_t { incomplete, complete, broken };

    explicit SizedInput(std::size_t bytes_max) : bytes_max_(bytes_max) {}

    // Takes what is there, without waiting.
    State read(const Descriptor& socket);

    // Once it is complete.
    [[nodiscard]] ByteView message() const { return ByteView(bytes_).subspan(head_bytes); }

private:
    static constexpr std::size_t head_bytes = 4;

    [[nodiscard]] std::size_t wanted() const;  // bytes until the next decision

    std::size_t bytes_max_;
    Bytes bytes_;
};

}  // namespace starling::io
