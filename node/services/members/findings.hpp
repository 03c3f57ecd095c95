// Decides the findings of `starling doctor` from what a node knows and what its peers reported.
//
// Invariants:
//   I1  Every check of nodes has at least one finding, and each warning or problem has advice.
//   I2  A clock counts as wrong only by as much as the round trip of its probe cannot explain.
//
// Pure functions, thread safe.
#pragma once

#include "base/fields.hpp"
#include "base/moment.hpp"
#include "node/calls/api_certificate.hpp"
#include "node/calls/cluster_options.hpp"
#include "node/kit/pools.hpp"
#include "node/services/members/path_findings.hpp"
#include <starling/diagnosis.hpp>
#include <starling/member.hpp>
#include <starling/status.hpp>
#include <starling/task_build.hpp>

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace starling::node {

// A node's report about itself.
struct Vitals {
    std::string version;
    std::uint64_t wall_ms = 0;
    std::uint64_t free_bytes = 0;
    std::uint64_t lag_ms = 0;  // of its disk or its event loop

    STARLING_FIELDS(version, wall_ms, free_bytes, lag_ms)
};

struct ProbedPeer {
    std::string id;
    std::string name;
    std::string address;      // where this node dials it
    bool is_dialled = false;  // this node's direct connection to it is up
    bool is_heard = false;    // its frames arrive here
    bool has_other_protocol = false;
    std::optional<Vitals> vitals{};  // nothing: it did not respond
    std::int64_t ahead_ms = 0;       // its clock minus this node's (I2)
    bool is_draining = false;
    bool had_stalled_disk = false;       // when it was last heard
    bool is_alive = false;               // according to the failure detector
    bool is_unresolved = false;          // a name among its addresses
    bool is_routed = false;              // this node's link to it, with or without a path
    bool has_forwarders = false;         // a path through other members leads there
    std::set<std::string> unheard_by{};  // the ids of other peers
};

struct Examination {
    Status status;
    Vitals own;
    std::vector<PoolUse> pools;
    std::vector<ProbedPeer> peers;
    std::size_t unprobed = 0;     // further members
    std::uint8_t next_level = 0;  // of a finish that has begun
    // The schedules and limits that are in the future by this node's clock, without a severity.
    std::vector<Finding> ahead{};

    std::optional<ApiCertificateAsk> certificate{};  // of --api
    ClusterOptionsAsk cluster{};
    bool is_journal_deleted = false;

    std::set<std::string> unresolved{};  // the HOST:PORT of such names
    std::uint64_t stuck_tasks = 0;
    std::uint64_t diverged_tasks = 0;
    std::vector<StrandedGroup> stranded{};
    std::vector<Finding> others{};  // complete ones, which other services have made

    KnownPaths paths{};
    bool is_too_large_for_map = false;
};

// The name of a member as a finding shows it, or else the start of its id.
[[nodiscard]] std::string member_label(const std::string& id, const std::string& name);

// The least difference between the clocks that fits a response which arrived at `now` (I2).
[[nodiscard]] std::int64_t clock_lead_ms(std::uint64_t peer_wall_ms, WallTime now,
                                         Duration round_trip);

[[nodiscard]] Diagnosis diagnosis_of(const Examination& examination);

}  // namespace starling::node
