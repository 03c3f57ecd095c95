// The multicast group in which nodes with --lan find each other: 239.255.78.47, UDP port 7846.
//
// Datagrams have a TTL of 1, so no router passes them on. They leave by every IPv4 interface that
// is up and can multicast, as the interfaces are at that moment.
//
// The functions are thread safe, and LanMemberships is not.
#pragma once

#include "base/moment.hpp"
#include "runtime/os/datagram_socket.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

namespace starling::io {

inline constexpr std::uint16_t lan_node_port = 7847;  // the default of a node with --lan

// Each failure is a sentence that names the interface and the cause.
using LanFaults = std::set<std::string>;

// Several nodes on one machine can each have such a socket. It receives from the interfaces that a
// LanMemberships has joined. Error: cannot_listen.
[[nodiscard]] Result<DatagramSocket> open_lan_group();

// Keeps the machine in the group on every interface. Each has a socket of its own, because Linux
// allows a socket only 20 memberships, and counts those of deleted interfaces.
class LanMemberships {
public:
    // Call it again now and then, because interfaces come and go. It retries what has failed.
    [[nodiscard]] LanFaults follow_interfaces(BootTime now);

private:
    std::map<int, Descriptor> joined_;  // by the index of the interface
    BootTime renew_at_{};
};

// From the node's own port, so that responses come there.
[[nodiscard]] LanFaults send_to_lan(const DatagramSocket& own, ByteView bytes);

[[nodiscard]] std::optional<std::string> first_lan_host();

}  // namespace starling::io
