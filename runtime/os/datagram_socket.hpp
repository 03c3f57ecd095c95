// A UDP socket that never blocks. One that is bound to "::" also serves IPv4.
//
// Not thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/descriptor.hpp"
#include "runtime/os/address.hpp"

#include <tl/expected.hpp>

#include <cstdint>
#include <optional>
#include <utility>

namespace starling::io {

struct Datagram {
    Endpoint from;
    Bytes bytes;
};

class DatagramSocket {
public:
    enum class Port : std::uint8_t { own, shared };

    // Returns errno on failure. Port 0 takes a free port.
    [[nodiscard]] static tl::expected<DatagramSocket, int> open(const Endpoint& at,
                                                                Port port = Port::own);

    [[nodiscard]] int fd() const { return socket_.get(); }

    [[nodiscard]] const Endpoint& bound() const { return bound_; }

    // Returns 0 or errno.
    [[nodiscard]] int try_send(const Endpoint& to, ByteView bytes) const;

    // A datagram that cannot be sent is lost like any other, and its sender repeats it.
    void send(const Endpoint& to, ByteView bytes) const { static_cast<void>(try_send(to, bytes)); }

    // Nothing if no datagram waits.
    [[nodiscard]] std::optional<Datagram> receive() const;

private:
    DatagramSocket(Descriptor socket, const Endpoint& bound)
        : socket_(std::move(socket)), bound_(bound) {}

    Descriptor socket_;
    Endpoint bound_;
};

}  // namespace starling::io
