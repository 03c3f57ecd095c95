// The frames with which a node gathers an overview, and learns of changes at other nodes.
//
// Values, thread safe.
#pragma once

#include "base/fields.hpp"
#include "base/ids.hpp"
#include "base/kinds.hpp"
#include "base/limits.hpp"
#include "gossip/gossip.hpp"
#include "node/kit/activity.hpp"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

// The other members that an overview or a feed asks: up to 64 of those that are present.
[[nodiscard]] inline std::vector<NodeId> surveyed_members(const gossip::Gossip& gossip) {
    constexpr std::size_t surveyed_max = 64;
    std::vector<NodeId> ids = gossip.ids_after(std::nullopt, limits::members);
    std::erase_if(ids,
                  [&](const NodeId& id) { return id == gossip.id() || !gossip.is_present(id); });
    if (ids.size() > surveyed_max) ids.resize(surveyed_max);
    return ids;
}

struct ActivityWanted {
    static constexpr Kind kind = Kind::activity_wanted;
    static constexpr std::string_view name = "activity_wanted";
    static constexpr std::size_t body_bytes = 256;

    std::uint64_t round = 0;
    ActivityWindow window{};

    STARLING_FIELDS(round, window)
};

// One agent at one node.
struct AgentActivity {
    std::string agent{};
    AgentTally tally{};
    std::uint64_t programs = 0;
    std::uint64_t slots = 0;
    std::uint64_t busy = 0;

    STARLING_FIELDS(agent, tally, programs, slots, busy)
};

struct SkillActivity {
    std::string skill{};
    SkillTally tally{};

    STARLING_FIELDS(skill, tally)
};

struct ActivityReport {
    static constexpr Kind kind = Kind::activity_report;
    static constexpr std::string_view name = "activity_report";
    static constexpr std::size_t body_bytes = limits::body_bytes;

    std::uint64_t round = 0;
    std::uint64_t uptime_ms = 0;
    std::uint64_t covered_ms = 0;  // of the window
    std::vector<StepTally> history{};
    std::vector<AgentActivity> agents{};
    std::uint64_t tasks_waiting = 0;
    std::uint64_t tasks_running = 0;
    bool is_disk_full = false;
    std::vector<NodeId> links{};  // empty in a large mesh
    std::vector<GroupProgress> groups{};
    std::vector<SkillActivity> skills{};
    std::vector<SkillActivity> tasks{};  // that this node has concluded, from offer to result

    STARLING_FIELDS_LATER((round, uptime_ms, covered_ms, history, agents, tasks_waiting,
                           tasks_running, is_disk_full, links, groups),
                          skills, tasks)
};

// The changes that only the sender knows of. The figures are totals, so a later pulse makes up for
// a lost one. With `is_wanted` it has no figures, and asks for pulses for a while.
struct FeedPulse {
    static constexpr Kind kind = Kind::feed_pulse;
    static constexpr std::string_view name = "feed_pulse";
    static constexpr std::size_t body_bytes = 256;

    bool is_wanted = false;
    std::uint64_t tasks = 0;
    std::uint64_t limits = 0;
    std::uint64_t agents = 0;  // a hash of the connected agents; 0 if there are none

    friend bool operator==(const FeedPulse&, const FeedPulse&) = default;

    STARLING_FIELDS(is_wanted, tasks, limits, agents)
};

}  // namespace starling::node
