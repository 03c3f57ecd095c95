// This node as the gatekeeper of one limited skill, or as a candidate.
//
//   requests ──> the record names no reachable gatekeeper ──compare-and-set──> a new term
//            └─> a quorum read names this boot ──> the gate is served for gatekeeper_lease
//
// Invariants:
//   I1  The gate is served only within gatekeeper_lease of the start of a read that named it.
//   I2  Each term has a gate of its own. Every term but the first begins with a wait.
//   I3  Without requests, a gatekeeper neither reads nor writes its record.
//   I4  A gatekeeper that this node reaches is replaced only if requests keep arriving here, so
//       their sender does not reach it, and this node reaches every member. A change holds all
//       starts, so it must not move the broken link to another node.
//
// Not thread safe.
#pragma once

#include "node/kit/strict_records.hpp"
#include "node/services/gates/skill_gate.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace starling::node {

inline constexpr std::string_view gatekeeper_prefix = "starling/skill-gate/";

// The name of a skill's records. The skill's own name need not be a valid key.
[[nodiscard]] std::string skill_record_name(std::string_view skill);

struct GatekeeperRecord {
    std::string skill;
    NodeId node{};
    Boot boot{};
    std::uint64_t term = 0;
    bool is_first = false;
    RateBookings bookings{};

    STARLING_FIELDS(skill, node, boot, term, is_first, bookings)
};

// Whom this node's replica of the record names. Term 0: no node.
struct NamedGatekeeper {
    NodeId node{};
    std::uint64_t term = 0;
};

class Gatekeeper {
public:
    struct Place {
        const gossip::Gossip& gossip;
        StrictRecords& records;
        Boot boot;
    };

    // It must outlive its requests to `place.records`, and must not move.
    Gatekeeper(Place place, std::string skill, const SkillLimits& rules);

    void set_rules(const SkillLimits& rules);

    void on_wanted(const NodeId& from, const PermitsWanted& wanted, BootTime now);

    void on_tick(const NamedGatekeeper& named, const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    [[nodiscard]] bool may_replace(const NamedGatekeeper& named, BootTime now);
    [[nodiscard]] bool is_better_placed(BootTime now) const;
    void confirm(std::uint64_t replaced_term, const Turn& turn);
    void on_confirmed(const GatekeeperRecord& record, BootTime asked, Moment now);
    void resign();

    Place place_;
    std::string skill_;
    SkillLimits rules_;
    SkillGate gate_;
    std::uint64_t term_ = 0;  // 0: this node is not the gatekeeper
    BootTime lease_until_{};
    bool is_confirming_ = false;
    std::optional<BootTime> retry_at_;
    std::optional<BootTime> missed_since_;  // the named gatekeeper has been unreachable
    BootTime asked_since_{};                // requests have arrived without a gap from then
    BootTime asked_last_{};
    std::uint64_t named_term_ = 0;
};

}  // namespace starling::node
