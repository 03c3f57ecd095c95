#include "node/services/tasks/deadline_service.hpp"

#include "auction/auctions.hpp"
#include "node/kit/service_type.hpp"
#include "node/kit/voter_clock.hpp"
#include "quorum/quorum.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr Duration deadline_reading_period = std::chrono::seconds{15};
constexpr Duration deadline_near = std::chrono::seconds{30};  // it fires soon enough by itself
constexpr std::int64_t time_jump_min_ms = 5000;               // more than the error of two readings

}  // namespace

void DeadlineService::on_tick(const Turn& turn) {
    const bool has_stepped = own_steps_.take(turn.now);
    if (!has_stepped && turn.now.boot_time < read_at_) return;
    read_at_ = turn.now.boot_time;
    if (!next_deadline()) return lead_ms_.reset();
    read_at_ += deadline_reading_period;
    const auto on_time = [this](const Result<std::uint64_t>& now_ms, const Turn& at) {
        if (now_ms) on_reading(*now_ms, at.now.boot_time);
    };
    clock_.read(on_time, turn);
}

// While a voter is unreachable, a slow clock can lower the reading. Its return is not a step.
void DeadlineService::on_reading(std::uint64_t now_ms, BootTime now) {
    const std::int64_t least = static_cast<std::int64_t>(now_ms) - count_ms(now.time_since_epoch());
    const std::int64_t most = least + static_cast<std::int64_t>(clock_.doubt_ms());
    const std::int64_t before = lead_ms_.value_or(most);
    lead_ms_ = std::clamp(before, least, most);
    if (least - before < time_jump_min_ms) return;
    const TimeJump jump{static_cast<std::uint64_t>(least - before), now_ms, now};
    auctions_.on_time_jump(jump);
    quorum_.on_time_jump(jump, now + deadline_reading_period);
}

std::optional<BootTime> DeadlineService::next_deadline() const {
    const BootTime last = std::max(auctions_.last_deadline(), quorum_.last_decision_end());
    if (last <= read_at_ + deadline_near) return std::nullopt;
    return read_at_;
}

STARLING_REGISTER_SERVICE(DeadlineService)

}  // namespace starling::node
