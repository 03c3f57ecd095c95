#include "node/kit/activity.hpp"

#include "base/limits.hpp"

#include <algorithm>
#include <numeric>

namespace starling::node {
namespace {

// Nodes exchange counts by position, so these bounds are part of the protocol.
constexpr auto spread_bounds = [] {
    using namespace std::chrono_literals;
    return std::array<Duration, 15>{1ms,   2ms,   5ms,   10ms,  20ms,  30ms, 50ms, 75ms,
                                    100ms, 150ms, 200ms, 300ms, 500ms, 1s,   5s};
}();

std::uint64_t whole_microseconds(Duration duration) {
    return static_cast<std::uint64_t>(std::max(duration, Duration{0}) /
                                      std::chrono::microseconds{1});
}

AgentTally& tally_named(AgentTallies& agents, std::string_view name) {
    if (const auto found = agents.find(name); found != agents.end()) return found->second;
    const std::size_t named = agents.size() - agents.count(Activity::other_agents);
    const bool fits = named < Activity::agents_max && name.size() <= limits::name_bytes;
    return agents[std::string(fits ? name : Activity::other_agents)];
}

void add_agent_tallies(AgentTallies& sum, const AgentTallies& more) {
    for (const auto& [name, tally] : more) tally_named(sum, name).add(tally);
}

}  // namespace

void LatencySpread::count(Duration latency) {
    const auto* above = std::ranges::lower_bound(spread_bounds, latency);
    const auto bucket = static_cast<std::size_t>(above - spread_bounds.begin());
    if (counts.size() <= bucket) counts.resize(bucket + 1);
    ++counts[bucket];
    longest_us = std::max(longest_us, whole_microseconds(latency));
}

void LatencySpread::add(const LatencySpread& other) {
    const std::size_t buckets = std::min(other.counts.size(), spread_bounds.size() + 1);
    if (counts.size() < buckets) counts.resize(buckets);
    for (std::size_t i = 0; i < buckets; ++i) counts[i] += other.counts[i];
    // The bound keeps the figure of a faulty peer within the range of a Duration.
    const std::uint64_t year_us = whole_microseconds(std::chrono::hours{366 * 24});
    longest_us = std::max(longest_us, std::min(other.longest_us, year_us));
}

std::uint64_t LatencySpread::samples() const {
    return std::accumulate(counts.begin(), counts.end(), std::uint64_t{0});
}

std::optional<std::uint64_t> LatencySpread::p95_us() const {
    std::uint64_t rank = samples() - samples() / 20;
    if (rank == 0) return std::nullopt;
    std::uint64_t low = 0;
    for (std::size_t i = 0; i < counts.size(); ++i) {
        const std::uint64_t high = i < spread_bounds.size()
                                       ? std::min(longest_us, whole_microseconds(spread_bounds[i]))
                                       : longest_us;
        if (rank <= counts[i]) return high - (high - low) / counts[i] * (counts[i] - rank);
        rank -= counts[i];
        low = high;
    }
    return longest_us;
}

void StepTally::add(const StepTally& other) {
    decisions.add(other.decisions);
    staleness.add(other.staleness);
    writes += other.writes;
    conflicted += other.conflicted;
    lost_attempts += other.lost_attempts;
    repeated_events += other.repeated_events;
    unfinished_acts += other.unfinished_acts;
    dead_tasks += other.dead_tasks;
    lag_us = std::max(lag_us, other.lag_us);
}

void AgentTally::add(const AgentTally& other) {
    decisions.add(other.decisions);
    actions += other.actions;
    failed += other.failed;
    has_served = has_served || other.has_served;
}

void Activity::start(Moment now) {
    began_ = now.boot_time;
    began_since_1970_ = std::max<Duration>(now.wall.time_since_epoch(), Duration{0});
    closes_ = now.boot_time;
    advance(now.boot_time);
}

std::uint64_t Activity::step_number(std::size_t ring, BootTime now) const {
    return static_cast<std::uint64_t>((began_since_1970_ + (now - began_)) / steps.at(ring));
}

void Activity::advance(BootTime now) {
    if (now < closes_) return;
    if (open_) rings_.resize(steps.size());
    for (std::size_t ring = 0; open_ && ring < steps.size(); ++ring) {
        std::deque<Slot>& slots = rings_[ring];
        const std::uint64_t number = step_number(ring, opened_);
        if (slots.empty() || slots.back().number != number) slots.push_back({number});
        slots.back().tally.add(open_->tally);
        add_agent_tallies(slots.back().agents, open_->agents);
        while (slots.front().number + points_max <= number) slots.pop_front();
    }
    open_.reset();
    opened_ = now;
    closes_ = now + steps.front() - (began_since_1970_ + (now - began_)) % steps.front();
}

Activity::Slot& Activity::open_slot() {
    return open_ ? *open_ : open_.emplace(Slot{});
}

StepTally& Activity::current() {
    return open_slot().tally;
}

AgentTally& Activity::agent(std::string_view name) {
    return tally_named(open_slot().agents, name);
}

ActivityWindow Activity::window_of(Duration length, BootTime now) const {
    const auto points_in = [&](std::size_t ring) {
        return static_cast<std::uint64_t>((length + steps.at(ring) - Duration{1}) / steps.at(ring));
    };
    std::size_t ring = 0;
    while (points_in(ring) > points_max) ++ring;
    return {ring, points_in(ring), step_number(ring, now)};
}

Activity::Recent Activity::recent(ActivityWindow window, BootTime now) const {
    const std::uint64_t running = step_number(window.ring, now);
    if (window.last != running - 1 && window.last != running + 1) window.last = running;
    Recent recent{std::vector<StepTally>(window.points)};
    const auto include = [&](const Slot& slot, std::uint64_t number) {
        const std::uint64_t age = window.last - std::min(number, window.last);
        if (age >= window.points) return;
        recent.history[window.points - 1 - age].add(slot.tally);
        add_agent_tallies(recent.agents, slot.agents);
    };
    if (!rings_.empty()) {
        for (const Slot& slot : rings_[window.ring]) include(slot, slot.number);
    }
    if (open_) include(*open_, step_number(window.ring, opened_));
    const Duration step = steps.at(window.ring);
    const Duration into_step = (began_since_1970_ + (now - began_)) % step;
    const Duration length = step * static_cast<std::int64_t>(window.points - 1) + into_step;
    recent.covered = std::min(length, now - began_);
    return recent;
}

std::vector<AgentPresence> Activity::presence() const {
    std::vector<AgentPresence> all;
    for (const PresenceLister& lister : listers_) lister(all);
    return all;
}

}  // namespace starling::node
