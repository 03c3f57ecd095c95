// A member presents its certificate again while it is cut off from its mesh.
//
// The member that admitted a node may die before it has spread the certificate. The others then
// refuse the node's TCP connections, so the node repeats its request for admission over UDP.
//
// Invariants:
//   I1  A request is sent only while the node has no link, or reaches no quorum.
//   I2  The petition ends once two members know the node, and it reaches a quorum.
//
// Not thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/moment.hpp"
#include "runtime/os/address.hpp"
#include "runtime/os/datagram_socket.hpp"
#include "runtime/transport/resolver.hpp"
#include <starling/status.hpp>

#include <cstddef>
#include <optional>
#include <vector>

namespace starling::io {

struct PetitionSetup {
    Bytes request;  // a signed datagram, so that the node need not keep the secret
    std::vector<Address> peers;
};

class Petition {
public:
    // The socket outlives this object.
    Petition(PetitionSetup setup, const DatagramSocket& socket, BootTime now);

    // When on_status() is due; nothing once the petition has ended.
    [[nodiscard]] std::optional<BootTime> next_deadline() const { return due_; }

    // `status` is empty if the node was too slow to report it.
    void on_status(const std::optional<Status>& status, BootTime now);

    // Call on_names() when this descriptor is readable.
    [[nodiscard]] int fd() const { return resolver_.fd(); }

    void on_names();

private:
    void send_to(const std::vector<Endpoint>& endpoints) const;

    PetitionSetup setup_;
    const DatagramSocket& socket_;
    Resolver resolver_;
    Duration pause_;
    std::optional<BootTime> due_;
    std::size_t next_ = 0;  // the peers are asked in turn
};

}  // namespace starling::io
