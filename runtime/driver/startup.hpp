// What a node stands on before it runs: options checked, identity and journal open, mesh known.
//
//   DriverOptions ──prepare_ground()──> Ground ──setup_of()──> node::Setup
//
// Thread safe: functions of their arguments and the file system.
#pragma once

#include "node/core/core.hpp"
#include "runtime/driver/trace_log.hpp"
#include "runtime/identity/identity.hpp"
#include "runtime/identity/mesh_file.hpp"
#include "runtime/os/address.hpp"
#include <starling/error.hpp>
#include <starling/options.hpp>

#include <functional>
#include <span>
#include <string>
#include <vector>

namespace starling::io {

struct DriverOptions {
    std::string data_dir;                // made with mode 0700 when it is missing; keys too
    std::string mesh_file;               // empty: mesh.json of data_dir, else a new mesh of one
    std::string bind = "127.0.0.1:0";    // host:port; port 0 takes a free one
    std::vector<std::string> advertise;  // where others dial; empty: found out from `bind`
    std::string name;                    // for people; may be empty
    std::vector<std::string> seeds;      // host:port of members whose address changed
    std::string journal_vfs;             // SQLite VFS; empty: the system's own
    LogOptions log;
    std::function<void()> on_failure{};                 // closed by itself: on any thread, at once
    std::function<void(const Error& why)> on_closed{};  // then, on the thread of the log
    Duration turn_within = limits::turn_within;         // the node gives up on a longer turn
    std::uint64_t history_bytes = limits::log_bytes;
    Duration history_age{};
    Duration events_age = limits::events_kept;
    Voting voting = Voting::keep;
    std::string api{};  // as in Options
    std::string api_pin{};
    std::uint64_t causes_bytes = limits::causes_bytes;
    Duration causes_age = limits::causes_kept;
    std::uint64_t events_bytes = 0;
    // These count without `advertise` (own_address.hpp).
    std::vector<std::string> listed{};  // this node's addresses in the peer list or the mesh file
    std::vector<Endpoint> peers{};      // of the peer list
    bool lan = false;
    Duration ephemeral{};
    std::string relay{};
    std::vector<std::string> via{};
    std::vector<std::string> peer_list{};  // as in node::Setup
};

struct Ground {
    Identity identity;
    OpenJournal journal;
    MeshFile mesh;
    node::Contact self;
    bool began_alone = false;  // the mesh file names only this node
};

[[nodiscard]] Error guest_founder_refusal();

// Errors: those of runtime/identity/identity.hpp, runtime/identity/mesh_file.hpp and
// journal/journal.hpp, bad_address, not_a_member, and journal_missing if there is no other member.
[[nodiscard]] Result<Ground> prepare_ground(const DriverOptions& options);

// For the log. Call it before begin_boot(), after which a new journal looks like any other.
[[nodiscard]] std::vector<TraceRecord> journal_warnings(const Ground& ground);

// Makes the node ephemeral if the options or its directory say so, and keeps that choice there.
// Errors: voter_needed, file_unreadable, file_unwritable.
[[nodiscard]] Result<void> settle_ephemeral(const DriverOptions& options, const Ground& ground,
                                            node::Setup& setup);

// Checks `bind`, `advertise`, `join`, `relay` and `via`. Errors: invalid, bad_address,
// too_many_addresses.
[[nodiscard]] Result<void> check_addresses(const Options& options);

// Setup::api_endpoint of a node with these addresses. Error: bad_address.
[[nodiscard]] Result<std::string> api_endpoint_of(const DriverOptions& options,
                                                  const std::vector<std::string>& addresses);

// Everything but boot and addresses, which come later.
[[nodiscard]] node::Setup setup_of(const Ground& ground, const DriverOptions& options);

}  // namespace starling::io
