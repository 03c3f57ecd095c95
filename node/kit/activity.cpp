#include "node/kit/activity.hpp"

#include "base/limits.hpp"

#include <algorithm>
#include <bit>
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

template <class Tallies>
typename Tallies::mapped_type& tally_named(Tallies& all, std::string_view name) {
    if (const auto found = all.find(name); found != all.end()) return found->second;
    const std::size_t named = all.size() - all.count(Activity::other_agents);
    const bool fits = named < Activity::agents_max && name.size() <= limits::name_bytes;
    return all[std::string(fits ? name : Activity::other_agents)];
}

template <class Tallies>
void add_named_tallies(Tallies& sum, const Tallies& more) {
    for (const auto& [name, tally] : more) tally_named(sum, name).add(tally);
}

// The bound keeps the figure of a faulty peer within the range of a Duration.
constexpr std::uint64_t longest_counted_us = 366ULL * 86'400 * 1'000'000;

// Nodes exchange these numbers, so they are part of the protocol.
std::uint8_t run_bucket_of(std::uint64_t us) {
    const auto shift = static_cast<unsigned>(std::bit_width(us >> 3U));
    return static_cast<std::uint8_t>(4ULL * shift + (us >> shift));
}

std::uint64_t middle_of_run_bucket(std::uint8_t number) {
    const unsigned shift = std::max(number / 4U, 1U) - 1;
    return ((2ULL * (number - 4 * shift) + 1) << shift) / 2;
}

void add_runs(std::vector<SkillTally::Bucket>& buckets, const SkillTally::Bucket& more) {
    auto place = std::ranges::lower_bound(buckets, more.number, {}, &SkillTally::Bucket::number);
    if (place == buckets.end() || place->number != more.number)
        place = buckets.insert(place, {more.number});
    place->runs += more.runs;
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
    longest_us = std::max(longest_us, std::min(other.longest_us, longest_counted_us));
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

void SkillTally::count(Duration took, bool has_failed) {
    const std::uint64_t us = std::min(whole_microseconds(took), longest_counted_us);
    ++(has_failed ? failed : done);
    add_runs(durations, {run_bucket_of(us), 1});
    longest_us = std::max(longest_us, us);
}

void SkillTally::add(const SkillTally& other) {
    done += other.done;
    failed += other.failed;
    for (const Bucket& each : other.durations)
        add_runs(durations, {std::min(each.number, run_bucket_of(longest_counted_us)), each.runs});
    longest_us = std::max(longest_us, std::min(other.longest_us, longest_counted_us));
}

std::optional<Duration> SkillTally::percentile(std::uint64_t percent) const {
    const std::uint64_t runs = done + failed;
    if (runs == 0) return std::nullopt;
    const std::uint64_t rank = (runs * percent + 99) / 100;
    std::uint64_t us = longest_us;
    std::uint64_t passed = 0;
    for (const Bucket& each : durations) {
        passed += each.runs;
        if (passed < rank) continue;
        if (rank < runs) us = std::min(us, middle_of_run_bucket(each.number));
        break;
    }
    return std::chrono::microseconds(static_cast<std::int64_t>(us));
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
        add_named_tallies(slots.back().agents, open_->agents);
        add_named_tallies(slots.back().skills, open_->skills);
        add_named_tallies(slots.back().tasks, open_->tasks);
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

SkillTally& Activity::skill(std::string_view name) {
    return tally_named(open_slot().skills, name);
}

SkillTally& Activity::tasks_of(std::string_view skill) {
    return tally_named(open_slot().tasks, skill);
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
        add_named_tallies(recent.agents, slot.agents);
        add_named_tallies(recent.skills, slot.skills);
        add_named_tallies(recent.tasks, slot.tasks);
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
