// The calls behind `starling overview` and `starling feed`.
//
// Values, thread safe.
#pragma once

#include "base/characters.hpp"
#include "node/calls/diagnosis.hpp"
#include "node/calls/members.hpp"
#include <starling/overview.hpp>

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

constexpr GaugeUnit last_of(GaugeUnit) {
    return GaugeUnit::count;
}

constexpr GaugeState last_of(GaugeState) {
    return GaugeState::over;
}

constexpr AgentHealth last_of(AgentHealth) {
    return AgentHealth::detached;
}

STARLING_DESCRIBE(OverviewGauge, unit, value, target, state, samples, history)
STARLING_DESCRIBE(OverviewGauges, decision_latency, staleness, conflict_rate, rollbacks, event_lag)
STARLING_DESCRIBE(RollbackCounts, attempts, events, acts)
STARLING_DESCRIBE(OverviewCounts, questions, conflicts, more_conflicts, groups, groups_troubled,
                  nodes, nodes_alive, nodes_troubled, programs, tasks_waiting, tasks_running)
STARLING_DESCRIBE(OverviewQuorum, voters, available, needed, holds)
STARLING_DESCRIBE(OverviewNode, id, name, state, self, voter, reported, agents, round_trip,
                  last_heard, links)
STARLING_DESCRIBE(OverviewAgent, agent, health, nodes, programs, slots, busy, decision_p95,
                  decisions, actions_per_hour, failed)
STARLING_DESCRIBE(AttentionItem, name, severity, kind, thing, title, detail, command)
STARLING_DESCRIBE(OverviewSkill, skill, done, failed, duration_p50, duration_p95, duration_max,
                  tasks, task_p50, task_p95, task_max)
STARLING_DESCRIBE(Overview, node, name, mesh_name, at_ms, window, from_ms, step, since_ms, partial,
                  missing, gauges, rollbacks, lagging_group, counts, quorum, nodes, agents,
                  attention, attention_total, skills)
STARLING_DESCRIBE(FeedItem, topic, at_ms, count, names, more)

}  // namespace starling

namespace starling::node {

struct OverviewAsk {
    static constexpr Call call{374, Effect::none};
    using Answer = Overview;

    Duration window{};

    STARLING_FIELDS(window)
};

enum class FeedTopic : std::uint8_t {
    tasks,
    records,
    events,
    groups,
    questions,
    limits,
    agents,
    nodes,
    conflicts,
    votes,
    policy
};

inline constexpr auto feed_topic_names =
    std::to_array<std::string_view>({"tasks", "records", "events", "groups", "questions", "limits",
                                     "agents", "nodes", "conflicts", "votes", "policy"});

// Answered with a stream.
struct FeedAsk {
    static constexpr Call call{375, Effect::none};
    using Answer = FeedItem;

    std::vector<std::string> topics{};

    // Names the first topic that does not exist.
    [[nodiscard]] std::optional<Error> fault() const {
        const auto unknown = std::ranges::find_if(topics, [](const std::string& topic) {
            return std::ranges::find(feed_topic_names, topic) == feed_topic_names.end();
        });
        if (unknown == topics.end()) return std::nullopt;
        std::string known;
        for (const std::string_view name : feed_topic_names) {
            known.append(known.empty() ? "" : ", ").append(name);
        }
        return Error{ErrorCode::invalid, "invalid",
                     "'" + printable(shortened(*unknown, 80)) + "' is not a topic of the feed",
                     "use some of " + known, Changed::no};
    }

    STARLING_FIELDS(topics)
};

}  // namespace starling::node
