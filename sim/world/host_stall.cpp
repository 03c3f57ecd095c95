// How a host watches its disk, and what it does in a stall, like runtime/driver/driver_loop.cpp.
#include "sim/world/host.hpp"

#include <utility>

namespace starling::sim {

void Host::report_health(Duration now) {
    node::DriverHealth health;
    if (const auto oldest = disk_.oldest_waiting()) health.oldest_batch = now - *oldest;
    health.last_turn = last_turn_;
    health.free_bytes = free_bytes_;
    health.handed = disk_.written();
    health.durable = disk_.durable();
    core_->on_health(health, effects_);
}

void Host::observe_disk(Duration now) {
    if (!around_.process.stall_guard) return;
    const bool was_stalled = is_stalled();
    stall_.observe(disk_.written(), disk_.durable(), moment(now).boot_time);
    if (!was_stalled || is_stalled()) return;
    around_.network.resume(setup_.number);
    schedule_turn(now);
}

// Instead of a turn. Frames stay in the inbox, as they do in a pause.
bool Host::waits_for_disk(Duration now) {
    observe_disk(now);
    if (!is_stalled()) return false;
    around_.network.pause(setup_.number);
    busy_until_ = now + around_.process.turn;
    std::vector<node::StallGuard::Abandoned> failed = stall_.abandon_calls();
    for (const auto& each : failed) core_->on_call_ended(each.call);
    if (std::exchange(calls_refused_, calls_) != calls_) {
        for (Input& input : std::exchange(inbox_, {})) {
            const auto* waiting = std::get_if<Call>(&input);
            if (auto refusal =
                    waiting != nullptr ? stall_.refusal_of(waiting->request) : std::nullopt) {
                failed.push_back({waiting->id, std::move(*refusal)});
            } else {
                inbox_.push_back(std::move(input));
            }
        }
    }
    for (const auto& each : failed) {
        around_.watcher.on_answer(setup_.number, each.call, each.response, true);
    }
    return true;
}

void Host::answer(CallId call, ByteView body, bool last) {
    if (stall_.on_answer(call, last)) around_.watcher.on_answer(setup_.number, call, body, last);
}

std::optional<BootTime> Host::next_deadline() const {
    return earlier(core_->next_deadline(), stall_.next_deadline());
}

}  // namespace starling::sim
