#include "runtime/os/lan_group.hpp"

#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <system_error>
#include <utility>
#include <vector>

namespace starling::io {
namespace {

// An interface that went and came back unseen may have its old index, but has no membership.
constexpr Duration lan_memberships_renewed = std::chrono::seconds{10};

struct LanInterface {
    std::string name;
    Endpoint address;
    int index = 0;
};

std::string lan_fault(const std::string& action, int error) {
    return "--lan cannot " + action + ": " + std::generic_category().message(error);
}

Endpoint lan_group_endpoint() {
    return *lookup({"239.255.78.47", 7846}, Names::numeric_only);
}

// Each interface once, with its first address.
tl::expected<std::vector<LanInterface>, std::string> lan_interfaces() {
    constexpr unsigned wanted = IFF_UP | IFF_RUNNING | IFF_MULTICAST;
    std::vector<LanInterface> interfaces;
    ifaddrs* all = nullptr;
    if (::getifaddrs(&all) != 0) {
        const int error = errno;
        return tl::unexpected(lan_fault("list the network interfaces", error));
    }
    for (const ifaddrs* each = all; each != nullptr; each = each->ifa_next) {
        if (each->ifa_addr == nullptr || each->ifa_addr->sa_family != AF_INET) continue;
        if ((each->ifa_flags & (wanted | IFF_LOOPBACK)) != wanted) continue;
        const auto index = static_cast<int>(::if_nametoindex(each->ifa_name));  // 0: it is gone
        if (index == 0 || std::ranges::count(interfaces, index, &LanInterface::index) > 0) continue;
        interfaces.push_back(
            {each->ifa_name, Endpoint::of(each->ifa_addr, sizeof(sockaddr_in)), index});
    }
    ::freeifaddrs(all);
    return interfaces;
}

// Returns 0 or errno.
int set_lan_option(int socket, int option, const LanInterface& interface) {
    const Endpoint group = lan_group_endpoint();
    ip_mreqn request{};
    request.imr_multiaddr = reinterpret_cast<const sockaddr_in*>(group.get())->sin_addr;
    request.imr_ifindex = interface.index;
    return ::setsockopt(socket, IPPROTO_IP, option, &request, sizeof request) == 0 ? 0 : errno;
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

LanFaults LanMemberships::follow_interfaces(BootTime now) {
    const auto interfaces = lan_interfaces();
    if (!interfaces) return {interfaces.error()};
    const bool renews = now >= renew_at_;
    if (renews) renew_at_ = now + lan_memberships_renewed;
    std::erase_if(joined_, [&](const auto& each) {
        return renews || std::ranges::count(*interfaces, each.first, &LanInterface::index) == 0;
    });
    LanFaults faults;
    for (const LanInterface& each : *interfaces) {
        if (joined_.contains(each.index)) continue;
        Descriptor socket(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
        const int error =
            socket.is_open() ? set_lan_option(socket.get(), IP_ADD_MEMBERSHIP, each) : errno;
        if (error == 0) {
            joined_.emplace(each.index, std::move(socket));
        } else {
            faults.insert(lan_fault("join the multicast group on " + each.name, error));
        }
    }
    return faults;
}

LanFaults send_to_lan(const DatagramSocket& own, ByteView bytes) {
    const auto interfaces = lan_interfaces();
    if (!interfaces) return {interfaces.error()};
    LanFaults faults;
    for (const LanInterface& each : *interfaces) {
        int error = set_lan_option(own.fd(), IP_MULTICAST_IF, each);
        if (error == 0) error = own.try_send(lan_group_endpoint(), bytes);
        if (error != 0) faults.insert(lan_fault("send on " + each.name, error));
    }
    return faults;
}

std::optional<std::string> first_lan_host() {
    const auto interfaces = lan_interfaces();
    if (!interfaces || interfaces->empty()) return std::nullopt;
    return parse_address(interfaces->front().address.text())->host;
}

}  // namespace starling::io
