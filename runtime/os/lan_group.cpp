#include "runtime/os/lan_group.hpp"

#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>

#include <system_error>
#include <utility>
#include <vector>

namespace starling::io {
namespace {

struct LanInterface {
    Endpoint address;
    int index = 0;
};

Endpoint lan_group_endpoint() {
    return *lookup({"239.255.78.47", 7846}, Names::numeric_only);
}

std::vector<LanInterface> lan_interfaces() {
    constexpr unsigned wanted = IFF_UP | IFF_RUNNING | IFF_MULTICAST;
    std::vector<LanInterface> interfaces;
    ifaddrs* all = nullptr;
    if (::getifaddrs(&all) != 0) return interfaces;
    for (const ifaddrs* each = all; each != nullptr; each = each->ifa_next) {
        if (each->ifa_addr == nullptr || each->ifa_addr->sa_family != AF_INET) continue;
        if ((each->ifa_flags & (wanted | IFF_LOOPBACK)) != wanted) continue;
        interfaces.push_back({Endpoint::of(each->ifa_addr, sizeof(sockaddr_in)),
                              static_cast<int>(::if_nametoindex(each->ifa_name))});
    }
    ::freeifaddrs(all);
    return interfaces;
}

void set_lan_option(const DatagramSocket& socket, int option, const LanInterface& interface) {
    const Endpoint group = lan_group_endpoint();
    ip_mreqn request{};
    request.imr_multiaddr = reinterpret_cast<const sockaddr_in*>(group.get())->sin_addr;
    request.imr_ifindex = interface.index;
    ::setsockopt(socket.fd(), IPPROTO_IP, option, &request, sizeof request);
}

}  // namespace

Result<DatagramSocket> open_lan_group() {
    auto socket = DatagramSocket::open(lan_group_endpoint(), DatagramSocket::Port::shared);
    if (socket) return std::move(*socket);
    return failure(ErrorCode::failed, "cannot_listen",
                   "--lan cannot listen on " + lan_group_endpoint().text() + ": " +
                       std::generic_category().message(socket.error()),
                   "stop the program that uses this UDP port, or start the node without --lan");
}

void join_lan_group(const DatagramSocket& group) {
    for (const LanInterface& each : lan_interfaces())
        set_lan_option(group, IP_ADD_MEMBERSHIP, each);
}

void send_to_lan(const DatagramSocket& own, ByteView bytes) {
    for (const LanInterface& each : lan_interfaces()) {
        set_lan_option(own, IP_MULTICAST_IF, each);
        own.send(lan_group_endpoint(), bytes);
    }
}

std::optional<std::string> first_lan_host() {
    const std::vector<LanInterface> interfaces = lan_interfaces();
    if (interfaces.empty()) return std::nullopt;
    return parse_address(interfaces.front().address.text())->host;
}

}  // namespace starling::io
