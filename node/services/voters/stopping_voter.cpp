#include "node/services/voters/stopping_voter.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr Duration stop_settles_in = std::chrono::seconds{1};
constexpr Duration stop_look_period = std::chrono::milliseconds{100};
constexpr Duration stop_margin = std::chrono::milliseconds{200};  // the runtime's timer began first
// Replacing an empty voter takes 1.7 s, and one with 100,000 keys up to 29 s.
constexpr Duration seat_copy_base = std::chrono::seconds{2};
constexpr Duration seat_copy_per_key = std::chrono::microseconds{300};

}  // namespace

StoppingVoter::StoppingVoter(const gossip::Gossip& gossip, const quorum::Registers& registers,
                             BootTime now, Duration within)
    : gossip_(gossip),
      registers_(registers),
      passes_from_(now + stop_settles_in),
      until_(now + within - stop_margin),
      looked_(now) {}

bool StoppingVoter::is_draining(const NodeId& node) const {
    const auto member = gossip_.member(node);
    return member && member->mode() != gossip::Mode::up;
}

StoppingVoter::Others StoppingVoter::others(BootTime now) const {
    Others seats;
    for (const NodeId& node : registers_.voter_nodes()) {
        if (node == gossip_.id()) continue;
        if (!registers_.is_reachable(node)) {
            ++seats.absent;
        } else if (is_draining(node)) {
            seats.draining.push_back(node);
        } else {
            ++(registers_.is_complete(node, now) ? seats.working : seats.copying);
        }
    }
    return seats;
}

// I1
bool StoppingVoter::awaits_replies(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    if (has_replies_ || now >= passes_from_) return false;
    if (!is_draining(gossip_.id())) return true;
    std::vector<NodeId> voters;
    for (const NodeId& node : registers_.electorate().seated()) {
        if (node != gossip_.id() && registers_.is_reachable(node)) voters.push_back(node);
    }
    if (!asked_) {
        asked_ = now;
        gossip::Cells cells;
        cells.claims.push_back(gossip_.hello().claim);
        turn.out.send_all(voters, cells);
        turn.out.send_all(voters, quorum::Seats{registers_.electorate(), true});
    }
    has_replies_ = std::ranges::all_of(
        voters, [&](const NodeId& node) { return registers_.has_reported(node, *asked_); });
    return !has_replies_;
}

void StoppingVoter::on_tick(quorum::Wishes& wishes, const Turn& turn) {
    const BootTime now = looked_ = turn.now.boot_time;
    wishes.count = std::min(wishes.count, registers_.voters());
    if (!is_needed() || awaits_replies(turn)) return;
    const Others seats = others(now);
    const auto keys = static_cast<std::int64_t>(registers_.acceptor()->size());
    const bool fits =
        std::max(now, passes_from_) + seat_copy_base + seat_copy_per_key * keys <= until_;
    const bool has_spare = !wishes.spares.empty();
    const bool is_dispensable = seats.working >= registers_.needed();
    const bool passes_absent = has_spare && seats.absent > 0 && (fits || is_dispensable);  // I4
    const bool passes_draining = has_spare && !seats.draining.empty() && fits;
    is_needed_ = now < until_ && registers_.reachable() >= registers_.needed() &&
                 (seats.copying > 0 || passes_absent || passes_draining);  // I2
    if (!is_needed_ && seats.copying > 0 && !is_dispensable) {
        turn.out.trace(Event::voter_needed, seats.working, registers_.needed());
    }
    if (!is_needed_ || now < passes_from_) return;  // I3
    wishes.is_urgent = false;  // it would vacate seats for which there is no spare
    if (passes_absent) wishes.replace_after = {};
    if (!passes_draining) return;
    wishes.leaving.insert(wishes.leaving.end(), seats.draining.begin(), seats.draining.end());
    wishes.leaving.push_back(gossip_.id());
}

std::optional<BootTime> StoppingVoter::next_deadline() const {
    return is_needed() ? std::optional(looked_ + stop_look_period) : std::nullopt;
}

}  // namespace starling::node
