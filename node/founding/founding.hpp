// The protocol by which the first nodes of a list of peers create one mesh.
//
// The first three entries of the list are the founders, and the first founder leads. Every node
// without a mesh queries its peers again and again, and answers their queries with a report.
//
//   leader:    all others reported ──> pledges a genesis ──> all pledged it, twice ──> founds
//   follower:  the leader reported a pledge ──> pledges the same
//   any node:  a member answered ──> the driver joins that member's mesh
//
// Invariants:
//   I1  A pledge is durable before a report shows it.
//   I2  A report counts only for the round whose query it answers, and a node begins a round
//       whenever its pledge changes. So no report of an earlier process replaces a newer pledge.
//   I3  A leader without a pledge adopts the one that its followers hold, because its predecessor
//       may have founded that mesh. Followers that disagree prove that it founded none.
//   I4  The leader founds after the same processes reported its pledge in two rounds. Between
//       these rounds there was an instant at which no founder belonged to a mesh.
//
// Therefore a list has at most one mesh as long as, at every moment, one founder either has never
// lost its disk or is a member. Each entry must lead to one process at a time.
// docs/internals/design/founding.md has the argument. The driver authenticates all messages.
//
// Not thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/fields.hpp"
#include "base/ids.hpp"
#include "base/moment.hpp"
#include "gossip/genesis.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace starling::node {

inline constexpr std::size_t founders_max = 3;

struct FounderKeys {
    NodeId node;
    CurveKey curve;
    JournalId journal;

    STARLING_FIELDS(node, curve, journal)
};

// Every response repeats the query that it answers.
struct PeerQuery {
    std::uint64_t run = 0;  // identifies the process that asks
    std::uint64_t round = 0;
    std::uint32_t entry = 0;  // index of the peer in the list of that process

    STARLING_FIELDS(run, round, entry)
};

// The response of a node that belongs to no mesh.
struct PeerReport {
    PeerQuery query;
    std::uint64_t run = 0;
    FounderKeys keys;
    std::string entry;  // its own; empty if it has not found itself in its list
    std::vector<std::string> founders;
    Bytes pledge;  // an encoded Genesis; empty: none

    STARLING_FIELDS(query, run, keys, entry, founders, pledge)
};

// The durable state.
struct FoundingRecord {
    std::string entry;
    Bytes pledge;

    STARLING_FIELDS(entry, pledge)
};

struct FoundingSetup {
    std::vector<std::string> entries;  // empty if the node looks for its mesh by multicast alone
    std::size_t founders = 0;          // at most founders_max; 0: this node only joins
    std::string own;  // this node's entry; empty: the one at which it answers itself
    NodeId root;
    FounderKeys keys;
    std::uint64_t run = 0;  // random
    FoundingRecord stored;
};

struct Founded {
    gossip::Genesis genesis;
    std::vector<FounderKeys> founders;  // in the order of the list
};

// The driver makes `store` durable before it sends anything, including any later report (I1).
struct FoundingEffects {
    std::optional<FoundingRecord> store;
    std::vector<PeerQuery> queries;
    std::optional<Founded> founded;  // the driver stores the mesh, and discards this object
};

class Founding {
public:
    Founding(FoundingSetup setup, BootTime now);

    [[nodiscard]] PeerReport report(const PeerQuery& query) const;

    void on_tick(BootTime now, FoundingEffects& out);
    void on_report(const PeerReport& report, BootTime now, FoundingEffects& out);

    // Other responses to a query, and an entry whose name does not resolve.
    void on_member(const PeerQuery& query, BootTime now);
    void on_other_secret(const PeerQuery& query, BootTime now);
    void on_unresolved(std::uint32_t entry, BootTime now);

    [[nodiscard]] BootTime next_deadline() const { return query_at_; }

    // Whether this process sent that query.
    [[nodiscard]] bool has_asked(const PeerQuery& query) const;

    // This node's entry; empty if it knows none.
    [[nodiscard]] const std::string& own() const { return record_.entry; }

    // For the operator: "waiting for b:7847 (no answer)".
    [[nodiscard]] std::string waiting_for(BootTime now) const;

private:
    enum class Heard : std::uint8_t { unresolved, other_secret, member, report };

    struct Peer {
        Heard heard = Heard::unresolved;
        BootTime at{};
        PeerReport report{};
    };

    void query(BootTime now, FoundingEffects& out);
    void next_round(BootTime now, FoundingEffects& out);
    void pledge(Bytes genesis, BootTime now, FoundingEffects& out);
    void follow(BootTime now, FoundingEffects& out);
    void lead(BootTime now, FoundingEffects& out);
    [[nodiscard]] Bytes choose(const std::vector<const PeerReport*>& reports) const;
    [[nodiscard]] std::vector<FounderKeys> roster(const std::vector<const PeerReport*>& all) const;
    [[nodiscard]] std::optional<gossip::Genesis> genesis_in(const Bytes& pledge) const;
    [[nodiscard]] const PeerReport* valid_report(std::uint32_t entry) const;
    [[nodiscard]] std::string objection(const PeerReport& report) const;
    [[nodiscard]] std::string obstacle(std::uint32_t entry, BootTime now) const;
    [[nodiscard]] bool is_founder() const;

    FoundingSetup setup_;
    std::vector<std::string> founders_;
    FoundingRecord record_;
    std::map<std::uint32_t, Peer> peers_;
    std::uint64_t round_ = 1;
    std::size_t next_other_ = 0;  // the other entries are queried in turn
    BootTime query_at_;
    BootTime lead_from_;
    std::optional<std::vector<std::uint64_t>> confirmed_;  // the followers' runs, for I4
};

}  // namespace starling::node
