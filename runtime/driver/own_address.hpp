// Where other nodes reach this one. A node that listens on every interface, and was given no
// addresses to advertise, follows the address of its machine.
//
// Invariants:
//   I1  A listed address is kept while it is a name or an address of this machine.
//   I2  A listed address that this machine has not had since the start may be forwarded to it, so
//       it is advertised together with the machine's.
//   I3  Without a route, the last addresses stay.
//   I4  A guest has the addresses of its relays that work, or else those that worked last.
//   I5  The stored addresses of peers may be outdated, so the routes of connected links decide
//       before theirs. Among several, the address stays while one link uses it.
//
// current() is thread safe. Only the driver's thread calls look().
#pragma once

#include "base/moment.hpp"
#include "runtime/driver/startup.hpp"
#include "runtime/os/address.hpp"
#include "runtime/transport/relay_guest.hpp"
#include "runtime/transport/transport.hpp"

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace starling::io {

class OwnAddress {
public:
    // Errors: bad_address, too_many_addresses.
    [[nodiscard]] static Result<std::shared_ptr<OwnAddress>> find(const DriverOptions& options,
                                                                  const std::string& bound,
                                                                  const MeshFile& mesh,
                                                                  const NodeId& self);

    [[nodiscard]] std::vector<std::string> current() const;

    // Returns the addresses if they have changed, or if the machine of a guest has moved. It asks
    // the system once a second at most.
    [[nodiscard]] std::optional<std::vector<std::string>> look(BootTime now,
                                                               const Transport& transport,
                                                               const RelayGuest* guest,
                                                               Effects& out);

private:
    void note_peers(const DriverOptions& options, const MeshFile& mesh, const NodeId& self);
    void note_links(const std::vector<Endpoint>& reached);
    [[nodiscard]] std::optional<std::string> routed_host() const;
    [[nodiscard]] std::optional<std::vector<std::string>> derive();

    std::uint16_t port_ = 0;
    bool follows_ = false;
    bool is_on_lan_ = false;
    bool was_listed_local_ = false;
    std::vector<std::string> listed_;
    std::vector<Endpoint> peers_;             // the routes to these decide
    std::optional<std::string> linked_host_;  // I5
    std::size_t silent_relays_ = 0;
    std::uint64_t guest_moves_ = 0;
    BootTime look_at_{};
    mutable std::mutex mutex_;
    std::vector<std::string> current_;
};

}  // namespace starling::io
