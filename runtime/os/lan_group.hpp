// The multicast group in which nodes with --lan find each other: 239.255.78.47, UDP port 7846.
//
// Datagrams have a TTL of 1, so no router passes them on. They leave by every IPv4 interface that
// is up and can multicast, as the interfaces are at that moment.
//
// Thread safe: functions of their arguments and the machine's interfaces.
#pragma once

#include "runtime/os/datagram_socket.hpp"

#include <cstdint>
#include <optional>
#include <string>

namespace starling::io {

inline constexpr std::uint16_t lan_node_port = 7847;  // the default of a node with --lan

// Several nodes on one machine can each have such a socket. Error: cannot_listen.
[[nodiscard]] Result<DatagramSocket> open_lan_group();

// Call it again now and then, because interfaces come and go.
void join_lan_group(const DatagramSocket& group);

// From the node's own port, so that responses come there.
void send_to_lan(const DatagramSocket& own, ByteView bytes);

[[nodiscard]] std::optional<std::string> first_lan_host();

}  // namespace starling::io
