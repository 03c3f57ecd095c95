#include "node/core/wakeups.hpp"

#include "base/mutant.hpp"

#include <utility>

namespace starling::node {
namespace {

bool has_source(WakeOn sources, WakeOn source) {
    return (sources | source) == sources;
}

}  // namespace

void Wakeups::announce(WakeOn cores) {
    if (has_source(cores, WakeOn::store)) awake_ |= STARLING_MUTANT(520, on_store_, 0);
    if (has_source(cores, WakeOn::quorum)) awake_ |= only(quorum) | on_quorum_;
    if (has_source(cores, WakeOn::auctions)) awake_ |= only(auctions) | on_auctions_;
}

void Wakeups::wake_due(BootTime now) {
    awake_ |= on_any_input_;
    for (Set left = timed_; left != 0; left &= left - 1) {
        const std::size_t part = first_of(left);
        if (now < deadlines_[part]) continue;
        awake_ |= STARLING_MUTANT(521, only(part), 0);
        addressed_ |= only(part);
    }
}

bool Wakeups::begin_tick(std::size_t part) {
    // The tick of a core may leave results for the services.
    if (part == quorum) awake_ |= on_quorum_;
    if (part == auctions) awake_ |= on_auctions_;
    const bool is_addressed = (addressed_ & only(part)) != 0;
    awake_ &= ~only(part);
    addressed_ &= ~only(part);
    ticked_ |= only(part);
    ++ticks_;
    return is_addressed;
}

Wakeups::Set Wakeups::take_outdated() {
    return std::exchange(ticked_, 0) | awake_;  // I1
}

void Wakeups::remember(std::size_t part, WakeOn sources, std::optional<BootTime> deadline) {
    const auto keep = [part](Set& parts, bool is_member) {
        parts = is_member ? parts | only(part) : parts & ~only(part);
    };
    deadlines_[part] = deadline.value_or(BootTime{});
    const bool was_timed = (timed_ & only(part)) != 0;
    if (sources == sources_[part] && was_timed == deadline.has_value()) return;
    sources_[part] = sources;
    keep(timed_, deadline.has_value());
    keep(on_store_, has_source(sources, WakeOn::store));
    keep(on_quorum_, STARLING_MUTANT(522, has_source(sources, WakeOn::quorum), false));
    keep(on_auctions_, STARLING_MUTANT(523, has_source(sources, WakeOn::auctions), false));
    const bool is_waiting = deadline && has_source(sources, WakeOn::any_input_before_deadline);
    keep(on_any_input_, STARLING_MUTANT(524, has_source(sources, WakeOn::any_input), false) ||
                            STARLING_MUTANT(525, is_waiting, false));
}

std::optional<BootTime> Wakeups::deadline_of(std::size_t part) const {
    if ((timed_ & only(part)) == 0) return std::nullopt;
    return deadlines_[part];
}

std::optional<BootTime> Wakeups::next_deadline() const {
    std::optional<BootTime> next;
    for (Set left = timed_; left != 0; left &= left - 1) {
        next = earlier(next, deadlines_[first_of(left)]);
    }
    return next;
}

}  // namespace starling::node
