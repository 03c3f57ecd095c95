// A running member's part on the LAN: it listens in the group, and says where it is while it
// misses other members. That reunites a fleet whose addresses have all changed.
//
// Invariants:
//   I1  It reads a bounded number of datagrams a second, and drops the others unread.
//   I2  It announces itself every second for a minute after each change, and then every 10 s.
//       While there is a map, it does so every second, because members may come within range.
//   I3  It logs each socket error when it begins.
//
// Not thread safe.
#pragma once

#include "node/calls/addresses.hpp"
#include "runtime/cluster/datagrams.hpp"
#include "runtime/os/lan_group.hpp"
#include <starling/log.hpp>
#include <starling/status.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::io {

class LanMember {
public:
    // The key and the node's own socket outlive this object.
    LanMember(DatagramSocket group, const MeshId& mesh, const SigningKey& key,
              const DatagramSocket& own, LogHandler log);

    [[nodiscard]] int fd() const { return group_.fd(); }

    [[nodiscard]] std::optional<Datagram> receive(BootTime now);

    // Reads the LanPresence of another member. Returns nothing for any other datagram.
    [[nodiscard]] std::optional<node::PeerHintAsk> hint_in(const SignedDatagram& outer,
                                                           const Endpoint& from) const;

    [[nodiscard]] BootTime next_deadline() const { return due_; }

    // `status` is empty if the node was too slow to report it.
    void on_status(const std::optional<Status>& status, BootTime now);

private:
    void log_new(LanFaults faults, LanFaults& known) const;

    DatagramSocket group_;
    MeshId mesh_;
    const SigningKey& key_;
    const DatagramSocket& own_;
    LogHandler log_;
    LanMemberships memberships_;
    LanFaults join_faults_;
    LanFaults send_faults_;
    Bytes presence_;  // the last one sent
    std::uint64_t run_ = 0;
    BootTime due_{};
    BootTime counted_from_{};
    unsigned received_ = 0;
    std::pair<std::uint32_t, std::vector<std::string>> seen_;  // missing members, own addresses
    BootTime changed_{};
    BootTime announced_{};
};

}  // namespace starling::io
