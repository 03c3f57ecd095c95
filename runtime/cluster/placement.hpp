// A node's place among its peers: its entry in the list, its port, its address and its name.
//
// These functions may wait for a name server. Thread safe.
#pragma once

#include "runtime/cluster/peer_list.hpp"
#include "runtime/os/datagram_socket.hpp"
#include <starling/error.hpp>
#include <starling/options.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace starling::io {

struct Placement {
    DatagramSocket socket;  // the node binds its TCP port to the same address
    std::string own;        // its entry; empty if that is not known yet, or there is none
};

// A process that was killed holds its port until its last write has ended.
enum class PortInUse : std::uint8_t { fail, wait };

// Binds the UDP port, if the TCP port is free too.
// Errors: bad_address, address_in_use, cannot_listen.
[[nodiscard]] Result<DatagramSocket> open_cluster_port(const std::string& bind,
                                                       PortInUse if_in_use);

[[nodiscard]] Result<Placement> placed_at(const std::string& bind, std::string own,
                                          PortInUse if_in_use = PortInUse::wait);

// `stored` is the entry of an earlier start. A member runs no founding protocol, in which it would
// find its entry, so it compares the entries with the machine's addresses.
// Errors: those of open_cluster_port().
[[nodiscard]] Result<Placement> take_place(const Options& options, const PeerList& list,
                                           const std::string& stored, bool is_member);

// Whether one of the list's founders is this node, as far as that is known without asking it.
[[nodiscard]] bool is_listed_founder(const PeerList& list, const Placement& place);

// The routes to these give the address of a node that is not in the list.
[[nodiscard]] std::vector<Endpoint> peer_endpoints(const PeerList& list,
                                                   const std::optional<Endpoint>& sponsor);

[[nodiscard]] std::string name_in_cluster(const std::string& given, const PeerList& list,
                                          const Placement& place);

}  // namespace starling::io
