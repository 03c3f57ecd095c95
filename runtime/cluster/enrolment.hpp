// Runs node::Founding and Joining with a socket, a disk and a name server, until the node has a
// mesh. It runs in the thread that opens the node.
//
//   DIR/cluster.state   the node's FoundingRecord
//
// Not thread safe.
#pragma once

#include "node/founding/founding.hpp"
#include "runtime/cluster/joining.hpp"
#include "runtime/cluster/lan_search.hpp"
#include "runtime/cluster/peer_list.hpp"
#include "runtime/os/datagram_socket.hpp"
#include "runtime/transport/resolver.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace starling::io {

// An empty record if the directory has none. Errors: file_unreadable.
[[nodiscard]] Result<node::FoundingRecord> read_founding_record(const std::string& directory);

struct EnrolmentSetup {
    std::string directory;
    PeerList list;
    std::string own;  // this node's entry, if it is known
    SigningKey root;
    Token token;
    node::FoundingRecord stored;
    bool lan = false;  // it also looks there, and the list may be empty
};

class Enrolment {
public:
    // The socket outlives this object.
    Enrolment(EnrolmentSetup setup, const DatagramSocket& socket);

    // Works for a fraction of a second. Returns the mesh file once there is one; the caller must
    // store it before it sends anything else. Errors: file_unwritable, mesh_foreign.
    [[nodiscard]] Result<std::optional<MeshFile>> step();

    [[nodiscard]] std::string waiting_for() const;

    // This node's entry; empty if the list does not name it.
    [[nodiscard]] const std::string& own() const { return founding_.own(); }

    // The address of the member that admitted this node.
    [[nodiscard]] const std::optional<Endpoint>& sponsor() const { return sponsor_; }

private:
    struct Name {
        std::vector<Endpoint> endpoints;
        std::size_t next = 0;  // a name with many addresses has them queried in turn
        BootTime resolve_at{};
        bool is_resolving = false;
        std::optional<node::PeerQuery> unsent;
    };

    [[nodiscard]] Result<void> carry_out(const node::FoundingEffects& effects, BootTime now);
    [[nodiscard]] Result<void> found(const node::Founded& founded);
    void send_query(const node::PeerQuery& query, BootTime now);
    void take_names(BootTime now);
    void on_datagram(const Datagram& datagram, Moment now, node::FoundingEffects& effects);
    void on_request(const SignedDatagram& outer, const Endpoint& from) const;
    void on_piece(const SignedDatagram& outer, const Endpoint& from, Moment now);
    void on_verdict(const SignedDatagram& outer, const Endpoint& from);

    EnrolmentSetup setup_;
    const DatagramSocket& socket_;
    BootTime began_;
    node::Founding founding_;
    Joining joining_;
    std::optional<LanSearch> lan_;
    std::optional<Error> fault_;
    Resolver resolver_;
    std::map<std::uint32_t, Name> names_;
    std::optional<MeshFile> mesh_;
    std::optional<Endpoint> sponsor_;
};

}  // namespace starling::io
