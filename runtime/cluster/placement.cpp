#include "runtime/cluster/placement.hpp"

#include "node/founding/founding.hpp"
#include "runtime/os/lan_group.hpp"
#include "runtime/os/tcp_stream.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <system_error>
#include <thread>
#include <utility>

namespace starling::io {
namespace {

constexpr int port_attempts = 20;
constexpr std::chrono::milliseconds port_attempt_pause{50};

tl::expected<DatagramSocket, int> bind_udp_and_try_tcp(const Endpoint& at) {
    auto socket = DatagramSocket::open(at);
    if (!socket) return socket;
    const auto listener = listen_on(socket->bound());
    if (!listener) return tl::unexpected(listener.error());
    return socket;
}

// The address of the route to one of the machine's own addresses is that address, or loopback.
bool is_on_this_machine(const Address& entry) {
    return std::ranges::any_of(lookup_all({entry.host, 0}, Names::ask), [](const Endpoint& each) {
        const auto source = source_host_towards(each);
        return source && (Address{*source, 0}.text() == each.text() || is_loopback({*source, 0}));
    });
}

// On every interface, unless all peers are on loopback: Debian resolves a machine's own name to
// 127.0.1.1.
std::string bind_for_entry(const PeerList& list, const Address& entry) {
    if (std::ranges::all_of(list.entries, is_loopback)) return entry.text();
    return Address{door_of(list.entries).host, entry.port}.text();
}

std::optional<std::size_t> known_entry(const Options& options, const PeerList& list,
                                       const std::string& stored) {
    if (list.own || list.founders == 0) return list.own;
    for (const std::string& address : options.advertise) {
        if (const auto entry = list.find(address)) return entry;
    }
    if (const auto entry = list.find(options.bind)) return entry;
    const auto entry = list.find(stored);
    const auto bind = parse_address(options.bind);
    if (entry && bind && bind->port != list.entries[*entry].port) return std::nullopt;
    return entry;
}

// The address that the options or the node's entry determine; empty if they do not.
std::string chosen_bind(const Options& options, const PeerList& list,
                        std::optional<std::size_t> entry) {
    if (const auto given = parse_address(options.bind); given && given->port == 0 && list.own) {
        return Address{given->host, list.entries[*list.own].port}.text();
    }
    if (!options.bind.empty()) return options.bind;
    if (entry) return bind_for_entry(list, list.entries[*entry]);
    const auto advertised = parse_addresses(options.advertise);
    return advertised && !advertised->empty() ? door_of(*advertised).text() : "";
}

}  // namespace

Result<DatagramSocket> open_cluster_port(const std::string& bind, PortInUse if_in_use) {
    const auto address = parse_address(bind);
    if (!address) return tl::unexpected<Error>(address.error());
    const auto endpoint = lookup(*address, Names::ask);
    int error = EADDRNOTAVAIL;
    for (int i = 0; endpoint && i < port_attempts; ++i) {
        auto socket = bind_udp_and_try_tcp(*endpoint);
        if (socket) return std::move(*socket);
        error = socket.error();
        if (error != EADDRINUSE || if_in_use == PortInUse::fail) break;
        std::this_thread::sleep_for(port_attempt_pause);
    }
    const bool in_use = error == EADDRINUSE;
    return failure(ErrorCode::failed, in_use ? "address_in_use" : "cannot_listen",
                   fmt::format("cannot listen on {} for TCP and UDP: {}", bind,
                               std::generic_category().message(error)),
                   in_use ? "stop the process that listens there; a further node on this machine "
                            "needs its own --dir, and its own entry in --peers or --bind HOST:0"
                          : "choose an address of this machine with --bind");
}

Result<Placement> placed_at(const std::string& bind, std::string own, PortInUse if_in_use) {
    auto socket = open_cluster_port(bind, if_in_use);
    if (!socket) return tl::unexpected<Error>(std::move(socket.error()));
    return Placement{std::move(*socket), std::move(own)};
}

Result<Placement> take_place(const Options& options, const PeerList& list,
                             const std::string& stored, bool is_member) {
    const auto entry = known_entry(options, list, stored);
    if (const std::string bind = chosen_bind(options, list, entry); !bind.empty()) {
        return placed_at(bind, entry ? list.entries[*entry].text() : "");
    }
    const Address& first = list.entries.front();
    const bool has_one_port = std::ranges::all_of(list.entries, [&](const Address& each) {
        return each.port == first.port && !is_loopback(each);
    });
    if (list.founders == 0 || (has_one_port && !is_member)) {
        return placed_at(bind_for_entry(list, first), "");
    }
    std::optional<Error> taken;
    for (const Address& each : list.entries) {
        if (!is_on_this_machine(each)) continue;
        auto place = placed_at(bind_for_entry(list, each), each.text(), PortInUse::fail);
        if (place) return place;
        taken = std::move(place.error());
    }
    if (taken) return tl::unexpected<Error>(std::move(*taken));
    return placed_at(bind_for_entry(list, first), "");
}

bool is_listed_founder(const PeerList& list, const Placement& place) {
    const Endpoint bound = place.socket.bound();
    return std::ranges::any_of(std::span(list.entries).first(list.founders), [&](const auto& each) {
        if (!place.own.empty()) return each.text() == place.own;
        return bound.is_unspecified() && each.port == bound.port() && is_on_this_machine(each);
    });
}

std::vector<Endpoint> peer_endpoints(const PeerList& list, const std::optional<Endpoint>& sponsor) {
    std::vector<Endpoint> peers;
    if (sponsor) peers.push_back(*sponsor);
    for (std::size_t i = 0; i < std::min(list.entries.size(), node::founders_max); ++i) {
        if (const auto peer = lookup(list.entries[i], Names::ask)) peers.push_back(*peer);
    }
    return peers;
}

std::string name_in_cluster(const std::string& given, const PeerList& list,
                            const Placement& place) {
    if (!given.empty()) {
        return list.is_slurm ? fmt::format("{}-{}", given, list.own.value_or(0)) : given;
    }
    if (!list.name.empty()) return list.name;
    const auto own = parse_address(place.own);
    const bool is_named = own && !lookup(*own, Names::numeric_only);
    const std::string host = is_named ? own->host : short_host_name();
    const std::uint16_t port = own ? own->port : place.socket.bound().port();
    const std::uint16_t usual = list.entries.empty() ? lan_node_port : list.entries.front().port;
    const bool shares_host =
        own ? std::ranges::count(list.entries, own->host, &Address::host) > 1 : port != usual;
    return shares_host ? fmt::format("{}-{}", host, port) : host;
}

}  // namespace starling::io
