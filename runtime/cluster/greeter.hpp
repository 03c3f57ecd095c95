// Answers the datagrams of joining nodes on behalf of a running member.
//
// It needs no secret: it compares a request's signer with the public key that certifies members.
// Its thread also runs the node's Petition, PeerSurvey and LanMember.
//
// Constructed and destroyed by one thread. Close the driver first, so that no call is awaited.
#pragma once

#include "runtime/cluster/datagrams.hpp"
#include "runtime/cluster/lan_member.hpp"
#include "runtime/cluster/peer_survey.hpp"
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
    SurveySetup survey{};
    std::optional<DatagramSocket> lan_group{};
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
    [[nodiscard]] std::optional<Status> status();
    void serve_lan(bool has_datagram);
    void report_survey();
    void on_datagram(const Datagram& datagram);
    [[nodiscard]] std::optional<Bytes> respond(const SignedDatagram& outer);
    [[nodiscard]] bool refresh();
    [[nodiscard]] std::optional<Bytes> admit(const ClusterRequest& request);

    Driver& driver_;
    ClusterPort port_;
    std::unique_ptr<Petition> petition_;
    std::unique_ptr<PeerSurvey> survey_;
    std::optional<LanMember> lan_;
    node::ClusterOptionsAsk reported_;
    Wake stop_;
    std::optional<gossip::Authority> authority_;
    std::string mesh_file_;
    Hash256 digest_;
    std::optional<BootTime> refreshed_;
    std::unique_ptr<std::thread> thread_;
};

}  // namespace starling::io
