// Options for opening a node.
//
//     auto node = starling::Node::open({.data_dir = "/var/lib/picker", .mesh_file = "mesh.json"});
//
// Values, not thread safe.
#pragma once

#include <starling/error.hpp>
#include <starling/export.hpp>
#include <starling/log.hpp>
#include <starling/member.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace starling {

class Node;

// Serves a node to local clients, until the result is destroyed. See local_socket.hpp.
using LocalServer = std::function<Result<std::shared_ptr<void>>(Node& node)>;

struct Options {
    // Directory with the keys and the journal of the node.  It is made (mode 0700) when it is
    // missing, and gets a fresh identity when it has none.  Locked while the node is open.
    // Required.
    std::string data_dir{};

    // Path of a mesh file.  Empty: the mesh file in data_dir; if there is none, the node makes a
    // mesh of its own.
    std::string mesh_file{};

    // host:port to listen on; with port 0 the system chooses one.  Empty: on every interface, the
    // port that the mesh file gives this node; if it gives none, 127.0.0.1:0.
    std::string bind{};

    // host:port where other nodes dial this one, at most four.  Empty: the addresses in the mesh
    // file; if there are none, the bound address. A node that listens on every interface then also
    // follows the address of its machine.
    std::vector<std::string> advertise{};

    // A name for people; it need not be unique.  At most 256 bytes.
    std::string name{};

    // host:port of members that moved since the mesh file was written.  Names are resolved at each
    // dial.
    std::vector<std::string> join{};

    // The least level that the node tells, and a file that gets it as lines.  Without a file and
    // without `log` nothing is written, but for debug and info: who asks for them gets them on
    // standard error.
    LogLevel log_level = LogLevel::warn;
    std::string log_file{};

    // Changes of the shared state that the node keeps, for `history` and for nodes that were away:
    // so many bytes, at least 1 MiB, and for so long; 0: their age does not matter.
    std::uint64_t history_bytes = 256ULL * 1024 * 1024;
    std::chrono::nanoseconds history_age{};

    // Events are kept for so long, while they fit into events_bytes; 0: their age does not matter.
    std::chrono::nanoseconds events_age = std::chrono::hours(24);

    // Node::close lets what the node has taken on finish for so long at most: see Node::drain.
    // Handlers run inside of close() meanwhile, in its thread; what they throw fails their task.
    // A voter also uses this time to hand over seats, and an ephemeral node to leave for ever.
    std::chrono::nanoseconds drain_within{};

    // Both are called in a thread of the node's own, one call at a time; what they throw is
    // dropped.  They may call the node.  Once close() has returned none begins.

    // Gets what the node tells, from log_level on.  While it blocks the node goes on, and of the
    // records that wait the newest 8,192 are kept.
    LogHandler log{};

    // Called at most once: when the node closes by itself, for it could not keep what it promises.
    // Its calls end with node_closed by then, and the program goes on.  Errors: journal_failed: the
    // disk is full or broken; node_superseded: another process runs with a copy of data_dir;
    // node_stalled: the node's thread made no turn for 30 s; mesh_foreign: `peers` have proved that
    // the secret belongs to another mesh than the directory.
    std::function<void(const Error& why)> on_closed{};

    // An embedded node ends with its program, so by default it does not become a voter.
    Voting voting = Voting::keep;

    // The file that `starling cluster secret` wrote, and the peers as `starling node --peers` takes
    // them: "a:7847,b:7847,c:7847", "slurm", "statefulset:SERVICE:PORT" or "dns:NAME:PORT". They
    // replace mesh_file, and provide the defaults of bind, advertise and name. The node uses its
    // port for TCP and UDP. On the first start, Node::open blocks until the node has founded or
    // joined the mesh. Errors: bad_peers, bad_secret, mesh_foreign, cluster_unreachable.
    std::string secret_file{};
    std::string peers{};

    // The limit of that wait; 0: none.
    std::chrono::nanoseconds join_timeout{};

    // Called several times a second during that wait, in the thread of Node::open, with a text such
    // as "waiting for b:7847 (no answer)". If it returns false, the wait ends like a timeout. The
    // log gets the same text as a warning, also in that thread.
    std::function<bool(const std::string& waiting_for)> on_waiting{};

    // The node announces these to the mesh as Member::api and Member::api_pin. The command
    // `starling node --api` sets them; Node::open itself opens no such port. The host 0.0.0.0 or
    // [::] stands for the host of the node's own address.
    std::string api{};
    std::string api_pin{};

    // The node keeps the steps behind `why` within this size, at least 1 MiB, and for this time.
    // With a size of 0 it records none, and with a time of 0 their age does not matter.
    std::uint64_t causes_bytes = 1024ULL * 1024 * 1024;
    std::chrono::nanoseconds causes_age = std::chrono::hours(30 * 24);

    // The size of this node's event log. With 0 it is a quarter of history_bytes if that differs
    // from its default, and otherwise `storage.events` of the policy, or less on a small disk.
    std::uint64_t events_bytes = 0;

    // The node finds its mesh by IPv4 multicast, and finds it again when addresses have changed. It
    // never creates a mesh in this way. It needs secret_file, and listens on 0.0.0.0:7847 unless
    // `bind` or `peers` say otherwise. Errors: bad_peers, mesh_foreign.
    bool lan = false;

    // The voters remove this node for ever once it has been gone for this time, 1 s to 12 h. It
    // never votes, and its directory keeps the choice. 0: it remains a member until it is removed.
    // Errors: invalid, voter_needed.
    std::chrono::nanoseconds ephemeral{};

    // host:port at which this node relays connections to members that use `via`.
    std::string relay{};

    // At most four relays, through which others reach a node that nobody can dial. The node never
    // votes, and cannot have `advertise` or `relay`. Errors: invalid, voter_needed.
    std::vector<std::string> via{};

    // With starling::local_socket(), the command line, the console and Python can use this node.
    LocalServer serve{};
};

}  // namespace starling
