#include "runtime/cluster/lan_member.hpp"

#include "runtime/os/clocks.hpp"

#include <sodium.h>

#include <chrono>

namespace starling::io {
namespace {

constexpr Duration lan_look_period = std::chrono::seconds{1};
constexpr Duration lan_eager_for = std::chrono::minutes{1};
constexpr Duration lan_calm_period = std::chrono::seconds{10};
constexpr unsigned lan_datagrams_per_second = 200;

}  // namespace

LanMember::LanMember(DatagramSocket group, const MeshId& mesh, const SigningKey& key,
                     const DatagramSocket& own, LogHandler log)
    : group_(std::move(group)), mesh_(mesh), key_(key), own_(own), log_(std::move(log)) {
    randombytes_buf(&run_, sizeof run_);
    log_new(memberships_.follow_interfaces(read_clocks().boot_time), join_faults_);
}

void LanMember::log_new(LanFaults faults, LanFaults& known) const {  // I3
    for (const std::string& fault : faults) {
        if (!log_ || known.contains(fault)) continue;
        log_({LogLevel::warn, 0, "cluster.lan_failed", {{"message", fault}}});
    }
    known = std::move(faults);
}

std::optional<Datagram> LanMember::receive(BootTime now) {
    auto datagram = group_.receive();
    if (datagram && datagram->bytes == presence_) return std::nullopt;  // once for each interface
    if (now - counted_from_ >= std::chrono::seconds{1}) {
        counted_from_ = now;
        received_ = 0;
    }
    if (!datagram || received_ >= lan_datagrams_per_second) return std::nullopt;  // I1
    ++received_;
    return datagram;
}

std::optional<node::PeerHintAsk> LanMember::hint_in(const SignedDatagram& outer,
                                                    const Endpoint& from) const {
    if (outer.kind != DatagramKind::presence || outer.signer == key_.id()) return std::nullopt;
    const auto presence = message_in<LanPresence>(outer.body);
    if (!presence || presence->tag != mesh_tag(mesh_, presence->query)) return std::nullopt;
    if (!outer.is_signed_by(outer.signer)) return std::nullopt;
    return node::PeerHintAsk{outer.signer, from.text()};
}

void LanMember::on_status(const std::optional<Status>& status, BootTime now) {
    due_ = now + lan_look_period;
    log_new(memberships_.follow_interfaces(now), join_faults_);
    if (!status) return;
    // A member that has left may have come back at another address.
    const std::uint32_t missing = status->suspect + status->dead + status->absent + status->left;
    const std::pair seen(missing, status->addresses);
    if (std::exchange(seen_, seen) != seen) changed_ = now;
    if (missing == 0 && status->links > 0 && !status->has_map) return;
    const bool is_eager = status->has_map || now - changed_ <= lan_eager_for;
    if (!is_eager && now - announced_ < lan_calm_period) return;  // I2
    announced_ = now;
    const node::PeerQuery query{run_, 0, 0};
    const LanPresence presence{query, mesh_tag(mesh_, query)};
    presence_ = signed_datagram(DatagramKind::presence, encoded(presence), key_);
    log_new(send_to_lan(own_, presence_), send_faults_);
}

}  // namespace starling::io
