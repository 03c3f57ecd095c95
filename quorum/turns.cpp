#include "quorum/turns.hpp"

#include <algorithm>
#include <utility>

namespace starling::quorum {

Duration waited_of(const Operation& operation) {
    const auto* edit = std::get_if<Edit>(&operation.change);
    return edit == nullptr ? Duration{} : edit->waited;
}

void Turns::hold(Finished refusal, Duration waited, BootTime deadline, BootTime now) {
    const BootTime until = now + std::min(held_max, (deadline - now) / 2);  // I1
    const BootTime began = now - std::min<Duration>(waited, std::chrono::hours{1});
    held_.emplace(began, Held{std::move(refusal), waited, until});
}

void Turns::on_round(const Snapshot& latest, BootTime now, std::vector<Finished>& finished) {
    turn_until_ = {};
    if (held_.empty()) return;
    latest_ = latest;
    on_tick(now, finished);
}

void Turns::on_tick(BootTime now, std::vector<Finished>& finished) {
    if (!held_.empty() && now >= turn_until_) {
        auto first = held_.extract(held_.begin());
        const Duration waited = now - first.key();
        // A writer that was held reports a longer time when it retries.
        turn_of_ = std::min(first.mapped().waited, waited - Duration{1}) + Duration{1};
        turn_until_ = now + std::min(waited, turn_max);  // I2
        release(first.mapped(), finished);
    }
    for (auto each = held_.begin(); each != held_.end();) {
        const bool is_due = now >= each->second.until;
        if (is_due) release(each->second, finished);
        each = is_due ? held_.erase(each) : std::next(each);
    }
    if (held_.empty()) latest_ = {};
}

std::optional<BootTime> Turns::next_deadline() const {
    if (held_.empty()) return std::nullopt;
    BootTime next = turn_until_;
    for (const auto& [began, held] : held_) next = std::min(next, held.until);
    return next;
}

// A later record does not have the expected version either, but a later removal may meet it.
void Turns::release(Held& held, std::vector<Finished>& finished) const {
    Finished& refusal = finished.emplace_back(std::move(held.refusal));
    if (!std::holds_alternative<Bytes>(latest_.contents)) return;
    if (refusal.version == refusal.snapshot.version) refusal.version = latest_.version;
    refusal.snapshot = latest_;
}

}  // namespace starling::quorum
