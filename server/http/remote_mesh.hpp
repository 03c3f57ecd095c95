// The client's side of a connection string: it chooses a node, and another when that one is gone.
//
//   no session ──connect(): the first node that responds──> session ──heartbeat fails──> no session
//
// HttpChannel and its users name a node by a `path`. That is the path of a Unix socket, or the name
// that RemoteMesh::open returned, which holds no token.
//
// Invariants:
//   I1  All connections lead to the node of the current session. When a session ends, its
//       connections are shut down, so their users see what they would see if the node restarted.
//   I2  The token is sent only after the certificate was checked.
//   I3  A time of the node's clock is converted to one of this machine that is not later.
//   I4  A session with pins accepts only its node's key, and the next key that this node names over
//       the heartbeat connection.
//   I5  Each request has the token that the string's file holds at that time. A string that shares
//       no address and no pin with the known ones is ignored, because it is for another mesh.
//
// A mesh stays open until the process exits. Thread safe; a RemoteConnection is not.
#pragma once

#include "server/common/connection_string.hpp"
#include "server/http/remote_dial.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <string_view>

namespace starling::cli {

struct NodeSession;

class RemoteConnection {
public:
    RemoteConnection(std::shared_ptr<NodeSession> session, TlsSocket socket);
    RemoteConnection(const RemoteConnection&) = delete;
    RemoteConnection& operator=(const RemoteConnection&) = delete;
    ~RemoteConnection();

    [[nodiscard]] int fd() const { return socket_.fd.get(); }

    [[nodiscard]] TlsStream& tls() { return socket_.tls; }

    // A request of http_request_text(), with the token and the session.
    [[nodiscard]] std::string authorized(std::string_view request);

    // Whether the node has refused the token of the latest request, and there is a newer one.
    [[nodiscard]] bool is_outdated_by(const Error& error) const;

    // I3, for milliseconds of CLOCK_BOOTTIME.
    [[nodiscard]] std::int64_t local_boot_ms(std::int64_t node_boot_ms) const;

private:
    std::shared_ptr<NodeSession> session_;
    TlsSocket socket_;
    std::string token_;  // of the latest request
};

class RemoteMesh {
public:
    RemoteMesh(ConnectionString url, std::string file);

    // Returns the path for a connection string, without connecting. Error: bad_address.
    // `file` is where the string is renewed, if anywhere.
    [[nodiscard]] static Result<std::string> open(std::string_view url,
                                                  const std::string& file = {});

    // Null if the path is that of a Unix socket.
    [[nodiscard]] static RemoteMesh* at_path(const std::string& path);

    // Blocks for a few seconds for each node that is silent. Errors: node_unreachable,
    // server_untrusted, and the refusals of the token.
    [[nodiscard]] Result<std::unique_ptr<RemoteConnection>> connect();

    // The connection string with the nodes learned since, the current one first.
    [[nodiscard]] ConnectionString url() const;

    [[nodiscard]] std::string token() const;  // I5

    // The address of the latest session; empty before the first.
    [[nodiscard]] std::string address() const;

    [[nodiscard]] std::string node() const;  // its id

    [[nodiscard]] bool has_used(const std::string& node_id) const;

    // How often a session began at another node than the one before.
    [[nodiscard]] std::uint64_t moves() const;

private:
    enum class Round : std::uint8_t { quick, patient };

    [[nodiscard]] Result<std::shared_ptr<NodeSession>> session();
    [[nodiscard]] Result<void> begin_any(Round round);
    [[nodiscard]] Result<void> begin_at(const std::string& address, Round round);
    [[nodiscard]] Result<void> greet(const std::string& address, RemoteTarget target, Round round);
    [[nodiscard]] Result<TlsSocket> dial_first(NodeSession& session,
                                               std::chrono::milliseconds patience);
    [[nodiscard]] bool rest(NodeSession& session, TlsSocket& socket) const;
    void keep_alive(const std::shared_ptr<NodeSession>& session, TlsSocket& socket);

    void reread_file() const;  // REQUIRES: lock_ is held

    const ConnectionString given_;
    const std::string file_;
    const std::chrono::milliseconds patience_;  // for a connection or a heartbeat

    // Multiplies that patience. It doubles with each session that fails until one stays calm,
    // because a request that stalls each node in turn would make the client move for ever.
    std::atomic<int> slowness_ = 1;

    std::mutex choosing_;
    std::shared_ptr<NodeSession> session_;    // guarded by choosing_
    std::map<TlsRole, TlsContext> contexts_;  // also; loading the authorities is slow

    mutable std::mutex lock_;  // guards the rest
    Value endpoints_;          // the latest list of the mesh
    mutable std::string file_text_;
    mutable ConnectionString renewed_;  // given_, until the file changes
    std::string address_;
    std::string node_;
    std::set<std::string> used_;
    std::uint64_t moves_ = 0;
};

// For messages: unix:PATH, or the address of the remote node.
[[nodiscard]] std::string node_text(const std::string& path);

// The entries of a child's environment with which it uses the same node.
[[nodiscard]] std::string node_variable(const std::string& path);
[[nodiscard]] std::string socket_variable(const std::string& path);

// Empty for a local node.
[[nodiscard]] std::string node_token(const std::string& path);

// 0 for a local node. A cursor of one node is valid only while this number stays the same.
[[nodiscard]] std::uint64_t node_moves(const std::string& path);

}  // namespace starling::cli
