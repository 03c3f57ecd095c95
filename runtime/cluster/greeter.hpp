// Answers the datagrams of joining nodes on behalf of a running member.
//
// It needs no secret: it compares a request's signer with the public key that certifies members.
// Its thread also runs the node's own Petition, and otherwise sleeps until a datagram arrives.
//
// Constructed and destroyed by one thread. Close the driver first, so that no call is awaited.
#pragma once

#include "runtime/cluster/datagrams.hpp"
#include "runtime/cluster/petition.hpp"
#include "runtime/driver/driver.hpp"
#include "runtime/os/datagram_socket.hpp"
#include "runtime/os/descriptor.hpp"

#include <memory>
#include <optional>
#include <string>
#include <thread>

namespace starling::io {

// The node's UDP port, and the identity with which it answers there.
struct ClusterPort {
    DatagramSocket socket;
    SigningKey key;
    gossip::Certificate certificate;
    PetitionSetup petition;
};

class Greeter {
public:
    // The driver outlives this object.
    Greeter(Driver& driver, ClusterPort port);
    Greeter(const Greeter&) = delete;
    Greeter& operator=(const Greeter&) = delete;
    ~Greeter();

private:
    void run();
    void tick_petition();
    [[nodiscard]] std::optional<Bytes> respond(ByteView datagram);
    [[nodiscard]] bool refresh();
    [[nodiscard]] std::optional<Bytes> admit(const ClusterRequest& request);

    Driver& driver_;
    ClusterPort port_;
    std::unique_ptr<Petition> petition_;
    Wake stop_;
    NodeId authority_;
    std::string mesh_file_;
    Hash256 digest_;
    std::optional<BootTime> refreshed_;
    std::unique_ptr<std::thread> thread_;
};

}  // namespace starling::io
