// The recent activity of one node, in rings of small histograms that can be added up over a mesh.
//
//   current() ──every 10 s──> the rings with steps of 10 s, 1 min, 5 min and 30 min
//
// Invariants:
//   I1  A ring has at most `points_max` steps, and a step at most `agents_max` named agents,
//       and as many named skills.
//   I2  A step without activity takes no memory. Nothing is stored on disk, and no timer runs.
//   I3  Steps follow the boot-time clock, so a jump of the time of day loses nothing.
//
// Not thread safe.
#pragma once

#include "base/fields.hpp"
#include "base/moment.hpp"

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

// Durations, counted in buckets from 1 ms to 5 s and one above them.
struct LatencySpread {
    std::vector<std::uint64_t> counts{};  // up to the highest bucket that is not empty
    std::uint64_t longest_us = 0;

    void count(Duration latency);
    void add(const LatencySpread& other);
    [[nodiscard]] std::uint64_t samples() const;
    // Interpolated within its bucket; nothing without samples.
    [[nodiscard]] std::optional<std::uint64_t> p95_us() const;

    STARLING_FIELDS(counts, longest_us)
};

// The activity of one step.
struct StepTally {
    LatencySpread decisions{};
    LatencySpread staleness{};
    std::uint64_t writes = 0;
    std::uint64_t conflicted = 0;
    std::uint64_t lost_attempts = 0;
    std::uint64_t repeated_events = 0;
    std::uint64_t unfinished_acts = 0;
    std::uint64_t dead_tasks = 0;
    std::optional<std::uint64_t> lag_us{};  // the highest age of an unacknowledged event

    void add(const StepTally& other);

    STARLING_FIELDS(decisions, staleness, writes, conflicted, lost_attempts, repeated_events,
                    unfinished_acts, dead_tasks, lag_us)
};

struct AgentTally {
    LatencySpread decisions{};
    std::uint64_t actions = 0;
    std::uint64_t failed = 0;
    bool has_served = false;  // tasks or events

    void add(const AgentTally& other);

    STARLING_FIELDS(decisions, actions, failed, has_served)
};

using AgentTallies = std::map<std::string, AgentTally, std::less<>>;

// The runs of a skill's handlers that ended with a result or a failure, or its tasks that are done.
struct SkillTally {
    // Four buckets cover each doubling of the microseconds.
    struct Bucket {
        std::uint8_t number = 0;
        std::uint64_t runs = 0;

        STARLING_FIELDS(number, runs)
    };

    std::uint64_t done = 0;
    std::uint64_t failed = 0;
    std::vector<Bucket> durations{};  // those that are not empty, in ascending order
    std::uint64_t longest_us = 0;

    void count(Duration took, bool has_failed);
    void add(const SkillTally& other);
    // The middle of its bucket, so within 13%; nothing without runs.
    [[nodiscard]] std::optional<Duration> percentile(std::uint64_t percent) const;

    STARLING_FIELDS(done, failed, durations, longest_us)
};

using SkillTallies = std::map<std::string, SkillTally, std::less<>>;

// Consecutive steps of one ring.
struct ActivityWindow {
    std::uint64_t ring = 0;
    std::uint64_t points = 0;
    std::uint64_t last = 0;  // the number of the last step: its start since 1970, in steps

    STARLING_FIELDS(ring, points, last)
};

// A call with which a client stays connected as an agent.
struct AgentPresence {
    std::string agent{};
    std::string session{};  // the calls of one session are one program
    std::uint64_t slots = 0;
    std::uint64_t busy = 0;
    // A consumer or an elector has no session, but may belong to a program that has one.
    bool is_consumer = false;
};

// The unfinished events of a consumer group, as a node with its consumers has them in memory.
struct GroupProgress {
    std::string group{};
    std::uint64_t waiting = 0;    // a lower bound under a long backlog
    std::uint64_t oldest_ms = 0;  // when the oldest of them was published

    STARLING_FIELDS(group, waiting, oldest_ms)
};

class Activity {
public:
    static constexpr std::uint64_t points_max = 60;
    static constexpr std::size_t agents_max = 64;
    static constexpr std::string_view other_agents = "(other)";
    static constexpr std::array<Duration, 4> steps{std::chrono::seconds{10},
                                                   std::chrono::minutes{1}, std::chrono::minutes{5},
                                                   std::chrono::minutes{30}};

    struct Recent {
        std::vector<StepTally> history{};
        AgentTallies agents{};
        SkillTallies skills{};
        SkillTallies tasks{};
        Duration covered{};  // the part of the window in which this node was running
    };

    // Changes that only this node knows of, since its start.
    struct LocalChanges {
        std::uint64_t tasks = 0;
        std::uint64_t limits = 0;
    };

    using PresenceLister = std::function<void(std::vector<AgentPresence>& all)>;

    // REQUIRES: it is called before anything is counted.
    void start(Moment now);
    // Later counts belong to the step of this time.
    void advance(BootTime now);

    [[nodiscard]] StepTally& current();
    [[nodiscard]] AgentTally& agent(std::string_view name);
    [[nodiscard]] SkillTally& skill(std::string_view name);
    [[nodiscard]] SkillTally& tasks_of(std::string_view skill);  // from offer to result

    // The finest steps that cover this duration, up to the running one. REQUIRES: at most 30 h.
    [[nodiscard]] ActivityWindow window_of(Duration length, BootTime now) const;
    // A window of a node whose clock differs ends with this node's running step.
    // REQUIRES: the ring exists, and there are 1 to `points_max` points.
    [[nodiscard]] Recent recent(ActivityWindow window, BootTime now) const;

    // A service that has such calls registers in its constructor.
    void list_presence_with(PresenceLister lister) { listers_.push_back(std::move(lister)); }

    [[nodiscard]] std::vector<AgentPresence> presence() const;

    LocalChanges changes{};
    std::function<std::vector<GroupProgress>()> group_progress{};  // set by the group service

private:
    struct Slot {
        std::uint64_t number = 0;
        StepTally tally{};
        AgentTallies agents{};
        SkillTallies skills{};
        SkillTallies tasks{};
    };

    [[nodiscard]] std::uint64_t step_number(std::size_t ring, BootTime now) const;
    [[nodiscard]] Slot& open_slot();

    BootTime began_{};
    Duration began_since_1970_{};
    BootTime opened_{};  // a time within the running step
    BootTime closes_{};
    std::optional<Slot> open_;
    std::vector<std::deque<Slot>> rings_;  // empty until a step with activity has ended
    std::vector<PresenceLister> listers_;
};

}  // namespace starling::node
