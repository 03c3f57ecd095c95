// Events whose type has a `keep` of its own in the policy.  The log keeps its volumes for the
// longest of these times, and this takes out the events whose time is over sooner.
//
//   new events ──pass──> when each volume is due ──pass──> events go, and their room is free
//
// Invariants:
//   I1  An event goes only when its time is over and no live group needs it.
//   I2  Nothing is read while the policy names no `keep`.
//   I3  Memory grows with the volumes, not with the events.
//
// Not thread safe.
#pragma once

#include "node/kit/service.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/groups/management/group_survey.hpp"
#include "node/services/groups/retention/event_keeper.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <span>

namespace starling::node {

class EventSweeper {
public:
    static constexpr Duration rest = std::chrono::seconds{10};  // at least, between two passes

    // `keeper` outlives it.
    EventSweeper(const Cores& cores, EventKeeper& keeper)
        : store_(cores.store), rules_(cores.rules), keeper_(keeper) {}

    void on_tick(const Turn& turn);
    bool on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records, const Turn& turn);

private:
    struct Pass {
        GroupSurvey groups;
        std::uint64_t end = 0;
    };

    void begin(std::uint64_t first, std::uint64_t end, const Turn& turn);
    void read_from(std::uint64_t first, const Turn& turn);
    // Returns whether the event goes now. Otherwise it notes when to look again.
    [[nodiscard]] bool look(std::uint64_t number, const crdt::StoredEvent& stored,
                            const Turn& turn);

    crdt::Store& store_;
    const StandingRules& rules_;
    EventKeeper& keeper_;
    std::uint64_t version_ = 0;                   // of the policy, which the times below follow
    std::map<std::uint64_t, std::uint64_t> due_;  // by the first event of a volume: wall time in ms
    std::uint64_t looked_ = 0;                    // the first event that no pass has seen
    BootTime rests_{};
    bool sweeps_ = false;
    std::optional<Pass> pass_;
    std::uint64_t drops_ = 0;  // of the log, when the last page was asked for
};

}  // namespace starling::node
