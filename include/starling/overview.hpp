// The whole mesh at a glance, and a stream that says what changed in it.
//
//   auto overview = node.ask(starling::calls::overview(std::chrono::minutes(30))).wait();
//   auto watch = node.follow(starling::calls::feed({"tasks"}), [](const Result<FeedItem>&) { .. });
//
// Invariants:
//   I1  A figure without samples is empty, never zero.
//   I2  Both calls change nothing and need no quorum.
//
// Values and pure functions, thread safe.
#pragma once

#include <starling/diagnosis.hpp>
#include <starling/export.hpp>
#include <starling/member.hpp>
#include <starling/request.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

enum class GaugeUnit : std::uint8_t { microseconds, per_million, count };

enum class GaugeState : std::uint8_t { no_data, ok, over };

struct OverviewGauge {
    GaugeUnit unit{};
    std::optional<std::uint64_t> value{};
    std::optional<std::uint64_t> target{};
    GaugeState state{};
    std::uint64_t samples = 0;
    std::vector<std::optional<std::uint64_t>> history{};  // one point per step, the oldest first
};

struct OverviewGauges {
    OverviewGauge decision_latency{};  // the 95th percentile
    OverviewGauge staleness{};         // the 95th percentile, from a write to each other replica
    OverviewGauge conflict_rate{};     // writes of shared keys that lost to a concurrent one
    OverviewGauge rollbacks{};
    OverviewGauge event_lag{};  // the present age of the worst group's oldest unhandled event
};

struct RollbackCounts {
    std::uint64_t attempts = 0;  // of tasks, whose worker crashed, stopped or lost its lease
    std::uint64_t events = 0;    // that a consumer may have to handle again
    std::uint64_t acts = 0;      // that stopped without an end
};

struct OverviewCounts {
    std::uint64_t questions = 0;  // that are open
    std::uint64_t conflicts = 0;  // that are open, up to 32
    bool more_conflicts = false;
    std::uint64_t groups = 0;
    std::uint64_t groups_troubled = 0;
    std::uint64_t nodes = 0;
    std::uint64_t nodes_alive = 0;
    std::uint64_t nodes_troubled = 0;
    std::uint64_t programs = 0;  // connected clients that name an agent or serve work
    std::uint64_t tasks_waiting = 0;
    std::uint64_t tasks_running = 0;
};

struct OverviewQuorum {
    std::uint32_t voters = 0;
    std::uint32_t available = 0;
    std::uint32_t needed = 0;
    bool holds = false;
};

struct OverviewNode {
    std::string id{};
    std::string name{};  // or the first eight digits of its id
    MemberState state{};
    bool self = false;
    bool voter = false;
    bool reported = false;  // its figures are included
    std::optional<std::uint64_t> agents{};
    std::optional<std::chrono::nanoseconds> round_trip{};  // of the request for its figures
    std::optional<std::chrono::nanoseconds> last_heard{};
    std::vector<std::string> links{};  // the ids of its direct peers, in a mesh of up to 12 nodes
};

enum class AgentHealth : std::uint8_t {
    healthy,
    slow,      // its decision latency is over the target
    gone,      // it served tasks or events within the window, and is not connected
    detached,  // it makes requests without staying connected, as a shell script does
};

struct OverviewAgent {
    std::string agent{};  // empty: the clients that name no agent
    AgentHealth health{};
    std::vector<std::string> nodes{};  // the names of up to 8 nodes that it is connected to
    std::uint64_t programs = 0;
    std::optional<std::uint64_t> slots{};  // for tasks
    std::optional<std::uint64_t> busy{};
    std::optional<std::chrono::nanoseconds> decision_p95{};
    std::uint64_t decisions = 0;
    std::uint64_t actions_per_hour = 0;  // requests that change something
    std::uint64_t failed = 0;            // attempts and deliveries that its handlers failed
};

// The runs of a skill's handlers that ended within the window. A run that was suspended, cancelled
// or lost with its worker is not included. The percentiles are exact to 13%.
struct OverviewSkill {
    std::string skill{};
    std::uint64_t done = 0;
    std::uint64_t failed = 0;  // also by a timeout or a contract, and whether retried or not
    std::optional<std::chrono::nanoseconds> duration_p50{};
    std::optional<std::chrono::nanoseconds> duration_p95{};
    std::optional<std::chrono::nanoseconds> duration_max{};
    // Its tasks that were done within the window, and their times from offer to result. These
    // include queues, retries, waits and subtasks.
    std::uint64_t tasks = 0;
    std::optional<std::chrono::nanoseconds> task_p50{};
    std::optional<std::chrono::nanoseconds> task_p95{};
    std::optional<std::chrono::nanoseconds> task_max{};
};

struct AttentionItem {
    std::string name{};  // a stable name such as node_dead
    Severity severity{};
    std::string kind{};  // of the thing: mesh, node, group, question, conflict, agent, gauge, tasks
    std::string thing{};  // its name, key or id
    std::string title{};  // for people, like `detail`
    std::string detail{};
    std::string command{};  // the shell command that shows more
};

struct Overview {
    std::string node{};  // the id of the node that made it
    std::string name{};
    std::string mesh_name{};
    std::uint64_t at_ms = 0;  // milliseconds since 1970, like from_ms and since_ms
    std::chrono::nanoseconds window{};
    std::uint64_t from_ms = 0;  // the start of the first step of each history
    std::chrono::nanoseconds step{};
    std::uint64_t since_ms = 0;  // a node started then, and lost its earlier figures; 0: none did
    bool partial = false;
    std::vector<std::string> missing{};  // the names of up to 20 members that did not report
    OverviewGauges gauges{};
    RollbackCounts rollbacks{};
    std::optional<std::string> lagging_group{};  // the group that `event_lag` shows
    OverviewCounts counts{};
    OverviewQuorum quorum{};
    std::vector<OverviewNode> nodes{};       // up to 200, the troubled ones first
    std::vector<OverviewAgent> agents{};     // up to 100, by name
    std::vector<AttentionItem> attention{};  // up to 20, the worst first
    std::uint64_t attention_total = 0;
    std::vector<OverviewSkill> skills{};  // up to 100, by name
};

struct FeedItem {
    std::string topic{};  // "beat" if it only shows that the stream is alive
    std::uint64_t at_ms = 0;
    std::uint64_t count = 0;           // about how many changes it stands for
    std::vector<std::string> names{};  // of up to 10 things that changed
    bool more = false;                 // other things may have changed too
};

[[nodiscard]] STARLING_EXPORT std::string_view name_of(GaugeState state);
[[nodiscard]] STARLING_EXPORT std::string_view name_of(AgentHealth health);

namespace calls {

// Asks up to 64 other members for their figures, and waits up to 1 s for them. The node gives the
// same result to every caller for 2 s. Error: invalid, unless the window is 1 minute to 24 hours.
[[nodiscard]] STARLING_EXPORT Request<Overview> overview(
    std::chrono::nanoseconds window = std::chrono::minutes(30));

// Delivers a beat first and then every 5 s, and at most one item per topic every 500 ms. The topics
// are tasks, records, events, groups, questions, limits, agents, nodes, conflicts, votes and
// policy; none means all. Error: invalid, for another topic.
[[nodiscard]] STARLING_EXPORT Stream<FeedItem> feed(const std::vector<std::string>& topics = {});

}  // namespace calls
}  // namespace starling
