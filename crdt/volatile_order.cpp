#include "crdt/volatile_order.hpp"

#include "base/limits.hpp"

#include <algorithm>
#include <utility>

namespace starling::crdt {

void VolatileOrder::on_write(const Origin& own, const LastWrite& write, bool spreads) {
    last_write_ = write;
    (void)reach(own, {write.number, write.until + 2 * grace, spreads});
}

void VolatileOrder::on_row(const Origin& origin, BootTime now) {
    if (reached_.size() >= limits::origins && !reached_.contains(origin)) return;
    Reached& known = reached_[origin];
    known.heard = now;
    known.until = std::max(known.until, now + patience);
    sweep_at_ = earlier(sweep_at_, known.until);
}

bool VolatileOrder::reach(const Origin& origin, const Reached& reached) {
    if (reached_.size() >= limits::origins && !reached_.contains(origin)) return false;
    Reached& known = reached_[origin];
    const bool is_news = reached.number > known.number;
    if (is_news) known = {reached.number, reached.until, reached.spreads, known.heard};
    sweep_at_ = earlier(sweep_at_, known.until);
    return is_news;
}

void VolatileOrder::drop_expired(BootTime now) {
    if (last_write_ && now >= last_write_->until) last_write_.reset();
    if (!sweep_at_ || now < *sweep_at_) return;
    std::erase_if(reached_, [&](const auto& each) { return now >= each.second.until; });
    sweep_at_.reset();
    for (const auto& [origin, known] : reached_) sweep_at_ = earlier(sweep_at_, known.until);
}

std::uint64_t VolatileOrder::number_of(const Origin& origin) const {
    const auto known = reached_.find(origin);
    return known == reached_.end() ? 0 : known->second.number;
}

bool VolatileOrder::holds(const Dot& write, BootTime since, BootTime now) {
    if (write.counter == 0 || has(write)) return false;
    const auto known = reached_.find(write.origin);
    const BootTime heard = known == reached_.end() ? since : std::max(since, known->second.heard);
    const BootTime until = std::min(heard + patience, since + hold_max);  // I2
    if (now >= until) return false;
    held_.insert(write.origin);
    held_until_ = earlier(held_until_, until);
    return true;
}

std::set<Origin> VolatileOrder::take_held() {
    held_until_.reset();
    return std::exchange(held_, {});
}

std::optional<BootTime> VolatileOrder::next_deadline() const {
    const auto next = earlier(held_until_, sweep_at_);
    return last_write_ ? earlier(next, last_write_->until) : next;
}

}  // namespace starling::crdt
