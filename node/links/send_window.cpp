#include "node/links/send_window.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr Duration window_halves_after = std::chrono::seconds{1};
// Two connections that share a link of 64 kbit/s delay each other by less. Trying a larger window
// there would only double the wait of their heartbeats.
constexpr Duration distance_min = 2 * SendWindow::ambient_max;

}  // namespace

void SendWindow::age(Duration now) {  // I1
    while (!round_ && size_ > idle_bytes && now - used_at_ >= window_halves_after) {
        size_ = std::max(size_ / 2, idle_bytes);
        used_at_ += window_halves_after;
    }
}

void SendWindow::on_sent(std::size_t bytes, Duration now) {
    sent_ += bytes;
    sent_at_ = now;
}

void SendWindow::on_acknowledged(std::uint64_t total, Duration least_round_trip, Duration now) {
    acknowledged_ = std::clamp(total, acknowledged_, sent_);
    if (round_ || under_way() >= size_ / 4) used_at_ = std::max(used_at_, now);
    if (!round_ || acknowledged_ < round_->end) return;
    resize(std::max(now - round_->began, Duration{}), least_round_trip);
    round_.reset();
}

void SendWindow::on_full(Duration now) {
    used_at_ = now;
    if (!round_) round_ = Round{sent_, sent_at_};
}

std::optional<Duration> SendWindow::round_began() const {
    return round_ ? std::optional(round_->began) : std::nullopt;
}

void SendWindow::resize(Duration took, Duration least_round_trip) {
    const Duration delay = std::max(took - least_round_trip, Duration{});
    const Duration allowed = std::max(allowed_delay, least_round_trip / 2);
    // One quick round, such as that of a lone heartbeat, does not prove that the delay is gone.
    const Duration lasting = std::clamp(delay, ambient_ * 3 / 4, ambient_);
    ambient_ = size_ == bytes_min ? std::min(delay, ambient_max) : lasting;  // I2
    // The delay of a full link varies, and its chance falls must not pass for distance.
    const bool is_steady = std::chrono::abs(delay - least_delay_) < allowed_delay;
    least_delay_ = size_ == bytes_min ? delay : std::min(least_delay_, delay);
    const bool is_distance = least_delay_ > distance_min && is_steady;
    if (is_distance || (delay - ambient_ < allowed / 2 && ambient_ < allowed / 2)) {
        size_ = std::min(2 * size_, bytes_max);
        return;
    }
    const auto micros = [](Duration time) {
        return static_cast<std::size_t>(time / std::chrono::microseconds{1}) + 1;
    };
    const std::size_t fitting =
        size_ * micros(least_round_trip + ambient_ + allowed) / micros(took);
    size_ = std::clamp(fitting, bytes_min, std::min(2 * size_, bytes_max));
}

}  // namespace starling::node
