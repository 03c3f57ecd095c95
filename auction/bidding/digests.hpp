// Which node has workers for which skill: own counts, flooded when they matter, and others'.
//
//   workers change ──> sequence + 1 ──> flood, when a skill came or went, or free came to or from 0
//                                       (from 0: as soon as the mesh allows, somebody may wait)
//   flood heard    ──> a newer (boot, sequence) is kept and passed on, seldom where all are linked
//   bids, refusals and agreements carry the count too: between floods it reaches who needs it
//
// A flood costs every node a frame, so a short task causes none: floods show a skill as free
// until it has been busy for a while.
//
// Invariants:
//   I1  Of a node's digests the highest (boot, sequence) is kept; an older one changes nothing.
//   I2  Candidates are alive, not behind with their disk or loop, advertise the skill, and have a
//       worker free as far as is known.
//   I3  A node that told anybody "none free" tells them as soon as one is free again. It sends
//       them a notice, and floods only later, in case that is lost.
//   I4  Nodes and skills per node are bounded; what is over a bound is not advertised.
//   I5  A node that has missed three rounds in a row is silent until it answers one, however late.
//       It may be alive behind a broken link. After each further miss its workers count as busy
//       for a while, if a node that is not silent has the skill.
//
// Not thread safe.
#pragma once

#include "auction/messages/messages.hpp"
#include "auction/task/members.hpp"
#include "auction/task/timing.hpp"
#include "base/effects.hpp"
#include "base/rng.hpp"

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace starling::auction {

enum class Busy : std::uint8_t { left_out, included };

class Digests {
public:
    Digests(const Members& members, const Timing& timing);

    // Own workers.  Counts of a skill without workers are dropped.
    void set_own(const std::string& skill, std::uint32_t free, std::uint32_t total, BootTime now,
                 const WorkerMarks& marks = {});
    [[nodiscard]] bool has_room(const std::string& skill) const;
    // The own count for a message to another node.
    [[nodiscard]] FreeWorkers tell_own(const NodeId& to, const std::string& skill);
    // The same for a node from which the free workers are withheld.
    [[nodiscard]] FreeWorkers tell_none(const NodeId& to, const std::string& skill);

    // What another node told; true when it may have more free workers now.
    bool on_news(const DigestNews& message, BootTime now);
    bool on_told(const NodeId& node, const std::string& skill, const FreeWorkers& free);
    // One worker fewer, until the node tells.
    void reserve(const NodeId& node, const std::string& skill);

    void link_up(const NodeId& node, Effects& out);

    void link_down(const NodeId& node) { links_.erase(node); }

    void forget(const NodeId& node) {
        known_.erase(node);
        misses_.erase(node);
    }

    // I5. A round of this node has reached its deadline without an answer of the other one.
    void on_missed(const NodeId& node, BootTime now);
    // True if its workers counted as busy until now.
    bool on_answered(const NodeId& node);
    [[nodiscard]] bool is_silent(const NodeId& node) const;

    void on_tick(BootTime now, Effects& out);

    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    // Nodes to ask, at most `count`: half of them those with most free workers, the rest at random.
    [[nodiscard]] std::vector<NodeId> candidates(const std::string& skill, std::size_t count,
                                                 Busy busy, Rng& rng) const;
    [[nodiscard]] std::uint64_t free_workers(const std::string& skill) const;
    [[nodiscard]] bool anybody(const std::string& skill) const;
    // Those that have workers somewhere.
    [[nodiscard]] std::vector<std::string> skills() const;
    // It is alive, not behind, and has workers of the skill, free or not.
    [[nodiscard]] bool is_able(const NodeId& node, const std::string& skill) const;
    [[nodiscard]] std::vector<NodeId> able_nodes(const std::string& skill) const;
    [[nodiscard]] std::size_t able_count(const std::string& skill) const;
    // The marks of all able nodes together. The version changes when theirs do, or the nodes.
    [[nodiscard]] WorkerMarks marks(const std::string& skill) const;

    // Some worker of the skill takes tasks only through quotes.
    [[nodiscard]] bool asks_for_quotes(const std::string& skill) const {
        const WorkerMarks all = marks(skill);
        return all.has_bids || all.has_open_breaker;
    }

private:
    struct Count : SkillCount {
        std::uint32_t flooded = 0;  // the free workers as floods show them
        std::uint64_t told = 0;     // the sequence of `free`
    };

    struct Known {
        Boot boot;
        std::uint64_t sequence = 0;
        std::map<std::string, Count, std::less<>> skills;
    };

    struct Misses {
        std::uint32_t count = 0;
        std::optional<BootTime> busy_until{};
    };

    [[nodiscard]] bool is_passed_over(const NodeId& node, const std::string& skill) const;
    [[nodiscard]] const SkillCount* count_of(const NodeId& node, const std::string& skill) const;
    [[nodiscard]] std::uint32_t free_at(const NodeId& node, const SkillCount& count) const;
    [[nodiscard]] NodeDigest digest_of(const NodeId& node, const Known& known) const;
    [[nodiscard]] bool all_linked() const;
    [[nodiscard]] Duration edge_pause() const;
    [[nodiscard]] bool differs_from_shown() const;
    [[nodiscard]] bool changes_choices(const NodeDigest& digest) const;
    [[nodiscard]] bool on_notice(const NodeDigest& digest);
    [[nodiscard]] bool learn(const NodeDigest& digest);
    void flood_within(Duration pause, BootTime now);
    void note_told_none(const NodeId& to, const std::string& skill);
    void show_busy(BootTime now);
    void send_notices(BootTime now, Effects& out);
    void flood_own();
    void send_digests(std::span<const NodeId> to, const std::set<NodeId>& about,
                      Effects& out) const;

    const Members& members_;
    const Timing& timing_;
    std::map<NodeId, Known> known_;
    std::map<NodeId, Misses> misses_;
    std::set<NodeId> links_;
    std::set<NodeId> fresh_;                               // digests to pass on
    std::map<std::string, bool, std::less<>> shown_free_;  // own skills: whether free, as told last
    std::set<std::string> withheld_;  // own skills whose workers this node cannot get for now
    bool must_flood_ = false;         // although the same skills are free as in the last flood
    std::map<std::string, BootTime>
        shown_busy_at_;  // own busy skills that floods still show as free
    std::map<std::string, std::set<NodeId>> told_none_;  // I3
    std::optional<BootTime> notify_at_;
    BootTime notified_at_{};
    std::optional<BootTime> repeat_at_;  // a flood then repeats the notices
    std::optional<BootTime> flood_at_;
    BootTime flooded_at_{};
};

}  // namespace starling::auction
