#include "auction/participant/track_record.hpp"

#include <algorithm>
#include <utility>

namespace starling::auction {
namespace {

constexpr std::size_t record_attempts = 50;
constexpr Duration record_age = std::chrono::hours{1};
constexpr std::size_t failures_to_open = 5;
constexpr Duration first_pause = std::chrono::seconds{5};
constexpr Duration longest_pause = std::chrono::minutes{2};

}  // namespace

void TrackRecord::add(Ended ended) {
    if (recent_.size() == record_attempts) recent_.pop_front();
    recent_.push_back(ended);
}

void TrackRecord::on_started(const TaskId& task, BootTime now) {
    if (admission(now) == Breaker::half_open) trial_ = task;
}

void TrackRecord::on_ended(const TaskId& task) {
    if (trial_ == task) trial_.reset();
}

bool TrackRecord::on_accepted(BootTime now) {
    add({now, true});
    failed_in_a_row_.clear();
    trial_.reset();
    return std::exchange(pause_, Duration{0}) != Duration{0};
}

bool TrackRecord::on_failed(const TaskId& task, BootTime now) {
    add({now, false});
    if (is_closed()) failed_in_a_row_.insert(task);
    if (failed_in_a_row_.size() < failures_to_open || breaker(now) == Breaker::open) return false;
    pause_ = std::clamp(2 * pause_, first_pause, longest_pause);
    open_until_ = now + pause_;
    return true;
}

std::int64_t TrackRecord::reliability(BootTime now) const {
    std::int64_t all = 0;
    std::int64_t accepted = 0;
    for (const Ended& each : recent_) {
        if (now - each.at > record_age) continue;
        ++all;
        if (each.accepted) ++accepted;
    }
    return all == 0 ? one_whole : accepted * one_whole / all;
}

Breaker TrackRecord::breaker(BootTime now) const {
    if (is_closed()) return Breaker::closed;
    return now < open_until_ ? Breaker::open : Breaker::half_open;
}

Breaker TrackRecord::admission(BootTime now) const {
    return trial_ ? Breaker::open : breaker(now);
}

}  // namespace starling::auction
