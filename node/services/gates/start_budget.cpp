#include "node/services/gates/start_budget.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr int bookings_per_period = 8;
constexpr Duration credit_lifetime_min = std::chrono::seconds{5};  // a write takes less
constexpr Duration unbooked_period_max = std::chrono::seconds{8};

static_assert(gatekeeper_lease + permit_start_within + unbooked_period_max < permit_memory);

// The margin allows for a gatekeeper whose clock runs fast.
Duration rate_window(const SkillLimits& rules) {
    return rules.period + rules.period / 1000;
}

Duration credit_lifetime(const SkillLimits& rules) {
    return std::max(rules.period / bookings_per_period, credit_lifetime_min);
}

}  // namespace

void StartLog::add(BootTime at, std::uint64_t count) {
    if (count == 0) return;
    counts_[at] += count;
    total_ += count;
}

void StartLog::remove(BootTime at, std::uint64_t count) {
    const auto found = counts_.find(at);
    if (found == counts_.end()) return;
    const std::uint64_t removed = std::min(count, found->second);
    total_ -= removed;
    found->second -= removed;
    if (found->second == 0) counts_.erase(found);
}

void StartLog::forget_through(BootTime time) {
    while (!counts_.empty() && counts_.begin()->first <= time) {
        total_ -= counts_.begin()->second;
        counts_.erase(counts_.begin());
    }
}

Duration StartBudget::booking_horizon(const SkillLimits& rules) {
    return credit_lifetime(rules) + permit_start_within;
}

void StartBudget::advance(const SkillLimits& rules, BootTime now) {
    if (credit_ > 0 && now >= credit_until_) {
        booked_.remove(credit_until_ + permit_start_within, credit_);
        credit_ = 0;
    }
    started_.forget_through(now - rate_window(rules));
    booked_.forget_through(now - rate_window(rules));
}

void StartBudget::inherit(BootTime at, std::uint64_t count) {
    started_.add(at, count);
    booked_.add(at, count);
}

bool StartBudget::spend(const SkillLimits& rules, BookingNumbers& numbers, BootTime now) {
    if (rules.period <= unbooked_period_max) return true;
    advance(rules, now);
    if (credit_ == 0) {
        if (now >= credit_until_) credit_until_ = now + credit_lifetime(rules);
        credit_ = std::max<std::uint64_t>(1, rules.rate / bookings_per_period);
        credit_number_ = ++numbers.latest;
        booked_.add(credit_until_ + permit_start_within, credit_);
    }
    if (credit_number_ > numbers.stored) return false;  // I2
    --credit_;
    return true;
}

std::optional<BootTime> StartBudget::next_free(const SkillLimits& rules) const {
    if (started_.total() == 0) return std::nullopt;
    return started_.by_time().begin()->first + rate_window(rules);
}

std::optional<BootTime> StartBudget::all_free(const SkillLimits& rules) const {
    std::optional<BootTime> last;
    for (const StartLog* log : {&started_, &booked_}) {
        if (log->total() == 0) continue;
        const BootTime end = log->by_time().rbegin()->first + rate_window(rules);
        last = std::max(last.value_or(end), end);
    }
    return last;
}

}  // namespace starling::node
