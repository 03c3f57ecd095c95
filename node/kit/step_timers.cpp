#include "node/kit/step_timers.hpp"

#include "base/hash.hpp"
#include "base/limits.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr std::size_t steps_per_burst = 64;
constexpr Duration step_burst_pause = std::chrono::milliseconds{20};
constexpr Duration first_step_retry = std::chrono::milliseconds{500};
constexpr Duration last_step_retry = std::chrono::seconds{4};

}  // namespace

void StepTimers::set(const std::string& name, BootTime due, StepRank rank) {
    const auto found = timers_.find(name);
    if (found != timers_.end() && found->second.due == due && found->second.rank == rank) return;
    timers_[name] = {due, rank};
    order_.set(name, due);
}

void StepTimers::clear(const std::string& name) {
    timers_.erase(name);
    order_.set(name, std::nullopt);
}

Duration StepTimers::delay_of(const std::string& name, StepRank rank) const {
    if (rank == StepRank::first) return {};
    const auto score = [&](const NodeId& node) {
        return Hasher("starling/v1/step-rank").add(name).add(node.view()).finish64();
    };
    const std::uint64_t own = score(gossip_.id());
    const auto ahead = std::ranges::count_if(
        gossip_.ids_after(std::nullopt, limits::members),
        [&](const NodeId& node) { return gossip_.is_alive(node) && score(node) > own; });
    return rank_delay * (ahead + (rank == StepRank::fallback ? 1 : 0));
}

std::vector<std::string> StepTimers::take_due(BootTime now) {
    std::vector<std::string> names;
    while (now >= paused_until_) {
        const auto name = order_.take_due(now);
        if (!name) break;
        Timer& timer = timers_.at(*name);
        if (!timer.retry) {
            timer.retry = first_step_retry;
            order_.set(*name, now + delay_of(*name, timer.rank));
            continue;
        }
        order_.set(*name, now + *timer.retry);
        timer.retry = doubled(*timer.retry, 1, last_step_retry);
        names.push_back(*name);
        if (names.size() == steps_per_burst) paused_until_ = now + step_burst_pause;
    }
    return names;
}

std::optional<BootTime> StepTimers::next_deadline() const {
    const auto first = order_.next();
    return first ? std::optional(std::max(*first, paused_until_)) : std::nullopt;
}

}  // namespace starling::node
