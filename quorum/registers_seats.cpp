// Registers: under which electorate this node asks and votes.
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "quorum/registers.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace starling::quorum {

namespace {

constexpr Duration copy_report_lasts = 3 * copy_report_period;

void count_change(const Electorate& before, const Electorate& after) {
    if (after.seated().size() < before.seated().size()) STARLING_PROBE(seat_vacated);
    if (after.size() > before.size()) {
        STARLING_PROBE(seats_added);
    } else if (after.size() < before.size()) {
        STARLING_PROBE(seats_removed);
    } else if (!std::ranges::equal(before.nodes(), after.nodes())) {
        STARLING_PROBE(seat_passed);
    }
}

}  // namespace

// I6
RequestVerdict Registers::judge(const NodeId& from, std::uint64_t epoch, Effects& out) {
    const Electorate& known = desk_.electorate;
    if (STARLING_MUTANT(140, epoch != known.epoch(), false)) {
        STARLING_PROBE(other_electorate);
        out.send(from, ElectorateNews{known});
        return RequestVerdict::outdated;
    }
    if (acceptor_) return RequestVerdict::handled;
    const bool is_without_memory = known.seat_of(desk_.self) != nullptr && own_memory() == nullptr;
    if (is_without_memory) out.send(from, seating_.report());
    return RequestVerdict::not_a_voter;
}

RequestVerdict Registers::on_compare(const NodeId& from, const Compare& message, Moment now,
                                     Effects& out) {
    const RequestVerdict verdict = judge(from, message.epoch, out);
    if (verdict != RequestVerdict::handled) return verdict;
    acceptor_->on_compare(from, message, now.boot_time, out);
    desk_.learn(acceptor_->promised_for_all());  // else this node's next ballot is refused once
    return RequestVerdict::handled;
}

VoteCounted Registers::on_compared(const NodeId& from, const Compared& message, Moment now,
                                   Effects&) {
    return seating_.on_compared(from, message, now.boot_time);
}

VoteCounted Registers::on_electorate(const NodeId& from, const ElectorateNews& message, Moment now,
                                     Effects& out) {
    adopt(message.electorate, now, out);
    if (message.electorate.epoch() == desk_.electorate.epoch()) return VoteCounted::counted;
    out.send(from, ElectorateNews{desk_.electorate});
    return VoteCounted::stale;
}

VoteCounted Registers::on_seats(const NodeId& from, const Seats& message, Moment now,
                                Effects& out) {
    adopt(message.electorate, now, out);
    const bool is_current = message.electorate.epoch() == desk_.electorate.epoch();
    if (message.asks || !is_current) out.send(from, seating_.report());
    if (!is_current) return VoteCounted::stale;
    const Seat* seat = desk_.electorate.seat_of(from);
    if (seat != nullptr && message.journal && !seat->is_of(*message.journal)) {
        without_memory_.insert(from);
    }
    if (message.handover && message.handover->keeps_tasks) {
        copying_.erase(from);
    } else if (seat != nullptr && (message.handover || message.journal)) {  // not a mere question
        copying_[from] = now.boot_time + copy_report_lasts;
    }
    seating_.on_report(from, message, now.boot_time, out);
    return VoteCounted::counted;
}

void Registers::adopt(const Electorate& electorate, Moment now, Effects& out) {
    if (!desk_.electorate.is_followed_by(electorate)) return;
    const Electorate before = std::exchange(desk_.electorate, electorate);
    count_change(before, electorate);
    out.persist(Table::meta, view_of(electorate_key), electorate);
    out.trace(Event::electorate_changed, electorate.epoch(), electorate.seated().size(),
              electorate.size());
    const Recovery& recovery = electorate.recovery();
    if (recovery != before.recovery() && recovery.node != desk_.self) {
        out.trace(Event::recovery_adopted, recovery.node.prefix(), recovery.floor);
    }
    if (before.seat_of(desk_.self) != nullptr) announce(before, out);
    if (acceptor_ && !electorate.index_of(acceptor_->self())) leave_seat(out);
    without_memory_.clear();
    std::erase_if(copying_, [&](const auto& each) { return each.second <= now.boot_time; });
    for (const Seat& seat : electorate.seats()) {
        // The first report of a voter that has just taken its seat is still on its way.
        const bool is_new = seat.since == electorate.epoch() && seat.since == before.epoch() + 1;
        if (is_new) copying_[seat.voter.node] = now.boot_time + copy_report_lasts;
    }
    count_reachable();
    desk_.ended.clear();  // all must give up the name who sit now
    restart_attempts(now, out);
    seating_.on_electorate();
}

// Ahead of the requests of the new epoch, which a voter that has not heard of it must ignore.
void Registers::announce(const Electorate& before, Effects& out) const {
    std::vector<NodeId> nodes;
    std::ranges::set_union(before.nodes(), voter_nodes(), std::back_inserter(nodes));
    std::erase_if(nodes,
                  [&](const NodeId& node) { return node == desk_.self || !is_reachable(node); });
    out.send_all(nodes, ElectorateNews{desk_.electorate});
}

// What voters said under the last electorate says nothing under this one.
void Registers::restart_attempts(Moment now, Effects& out) {
    for (auto& [name, named] : proposers_) {
        named.proposer.on_electorate(now, out);
        rearm(name, named.proposer);
    }
    for (auto& [sequence, reading] : std::exchange(readings_, {})) {
        reading_timers_.set(sequence, std::nullopt);
        read(reading.ticket(), reading.name(), reading.deadline(), now, out);
    }
    for (auto& [sequence, listing] : std::exchange(listings_, {})) {
        listing_timers_.set(sequence, std::nullopt);
        list(listing.ticket(), listing.wanted(), listing.deadline(), now, out);
    }
}

void Registers::leave_seat(Effects& out) {
    acceptor_->erase(out);
    acceptor_.reset();
    freeing_.reset();
    idle_.clear();
}

void Registers::abstain(const JournalId& journal, Effects& out) {
    if (acceptor_) leave_seat(out);
    seating_.on_journal(journal);
}

void Registers::take_seat(const Handover& handed, Effects& out) {
    STARLING_PROBE(seat_taken);
    const Seat& seat = *desk_.electorate.seat_of(desk_.self);
    acceptor_.emplace(seat.voter, handed, out, register_bytes_);
    freeing_.emplace(*desk_.electorate.index_of(seat.voter), desk_.electorate.size());
    desk_.learn(handed.round);
}

// Each interface fills in its own default, so the node knows a default only by its value.
Duration Registers::time_allowed(Duration timeout) const {
    constexpr int round_trips = 10;
    const bool is_default =
        timeout == std::chrono::seconds{4} || timeout == std::chrono::seconds{5};
    if (is_default) timeout = std::max(timeout, round_trips * farthest_);
    return std::clamp(timeout, Duration{}, limits::operation_lifetime);
}

void Registers::on_reachable(std::span<const NodeId> alive) {
    std::vector<NodeId> away;
    std::ranges::copy_if(voter_nodes(), std::back_inserter(away), [&](const NodeId& node) {
        return std::ranges::find(alive, node) == alive.end();
    });
    if (away == away_) return;
    away_ = std::move(away);
    count_reachable();
    seating_.on_reachable();
}

bool Registers::is_reachable(const NodeId& voter) const {
    return std::ranges::find(away_, voter) == away_.end();
}

bool Registers::can_vote(const NodeId& node) const {
    if (node == desk_.self) return acceptor_ && !acceptor_->is_damaged();
    return is_reachable(node) && !without_memory_.contains(node);
}

std::size_t Registers::able() const {
    const auto is_able = [&](const NodeId& node) { return can_vote(node); };
    return static_cast<std::size_t>(std::ranges::count_if(desk_.electorate.seated(), is_able));
}

bool Registers::is_complete(const NodeId& node, BootTime now) const {
    const Seat* seat = desk_.electorate.seat_of(node);
    if (seat == nullptr || seat->is_vacant() || !can_vote(node)) return false;
    if (node == desk_.self) return report().handover.value_or(Handover{}).keeps_tasks;
    const auto found = copying_.find(node);
    return found == copying_.end() || found->second <= now;
}

std::size_t Registers::complete(BootTime now) const {
    return static_cast<std::size_t>(std::ranges::count_if(
        desk_.electorate.seated(), [&](const NodeId& node) { return is_complete(node, now); }));
}

void Registers::count_reachable() {
    desk_.answering = static_cast<std::size_t>(std::ranges::count_if(
        desk_.electorate.seated(), [&](const NodeId& voter) { return is_reachable(voter); }));
}

}  // namespace starling::quorum
