// The condition of a node: itself, its mesh, and its numbers for monitoring.
//
// Values: thread safe to read.
#pragma once

#include <starling/export.hpp>
#include <starling/member.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace starling {

struct STARLING_EXPORT Status {
    std::string id;  // 64 hexadecimal digits
    std::string name;
    std::string mesh;  // 64 hexadecimal digits: the hash of the genesis
    std::string mesh_name;
    std::string bound;                   // host:port this node listens on
    std::vector<std::string> addresses;  // host:port others are told to dial
    std::uint64_t boot = 0;
    MemberMode mode{};
    bool ready = false;  // joined and in step with the mesh's state, or alone by choice
    bool voter = false;
    std::uint32_t alive = 0;  // members by state, this node included
    std::uint32_t suspect = 0;
    std::uint32_t dead = 0;
    std::uint32_t left = 0;
    std::uint32_t absent = 0;
    std::uint32_t links = 0;  // connections to other members that are up
    bool converged = false;   // this node and all its neighbours hold the same membership table

    // Time since all neighbours last held the same state as this node.  Nothing: they never did, or
    // this node is not ready.
    std::optional<std::chrono::nanoseconds> as_of;

    std::chrono::nanoseconds oldest_batch{};  // age of the oldest record that is not durable yet
    std::chrono::nanoseconds last_turn{};     // duration of the last turn of the node's loop
    std::uint64_t free_bytes = 0;             // on the file system of the data directory

    std::uint64_t history_bytes = 0;  // of stored changes; past the limit the oldest go
    std::uint64_t history_limit = 0;

    std::uint32_t vacant_seats =
        0;  // of voters that were away for long: they count, and do not vote

    // Other members take the connections of this node, and none of them reaches it at `addresses`:
    // it hears nothing.
    bool unreached = false;

    std::uint32_t voters = 0;              // vacant seats included
    std::uint32_t voters_available = 0;    // those that this node reaches, and that can vote
    std::uint32_t voters_needed = 0;       // a quorum
    std::uint32_t failures_tolerated = 0;  // so many more voters may fail
    std::uint32_t spares = 0;              // live nodes that may become voters

    // So many voters lost or restored their disks that only calls::recover() brings a quorum back.
    bool needs_recovery = false;
    std::uint64_t recovered_ms = 0;  // Unix time of the latest forced recovery; 0: there was none

    std::uint32_t removed = 0;         // nodes that were removed or have left for ever
    std::uint32_t removed_voters = 0;  // seats that they still have
    std::uint32_t rotations = 0;       // of the root key or the cluster secret

    // The names, or else the short ids, of the voters that are not available.
    std::vector<std::string> voters_awaited{};

    // Likewise, the members that fell silent while their writes were waiting for their disks.
    std::vector<std::string> stalled_members{};

    std::uint32_t routed_links = 0;  // of `links`, those that pass through other members
    bool has_map = false;            // direct links do not suffice, so members share their hops

    std::string version{};  // the node's release, such as "0.5.0"
};

// One page of a listing, in the order of ids.
struct STARLING_EXPORT MemberPage {
    std::vector<Member> members;
    bool more = false;   // another page follows: pass `last` as `after`
    std::string last{};  // the cursor
};

struct Metric {
    std::string name;  // without the prefix starling_; the unit comes last: log_bytes
    std::uint64_t value = 0;
};

// Each count is of the durations up to its bound and above the bound before.  The last count is of
// those above every bound.
struct Histogram {
    std::string name;
    std::vector<std::chrono::nanoseconds> bounds;
    std::vector<std::uint64_t> counts;  // one more than bounds
    std::chrono::nanoseconds sum{};
};

struct STARLING_EXPORT Metrics {
    std::vector<Metric> counters;  // since this start; they only rise
    std::vector<Metric> gauges;
    std::vector<Histogram> histograms;
};

}  // namespace starling
