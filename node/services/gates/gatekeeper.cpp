#include "node/services/gates/gatekeeper.hpp"

#include "base/hash.hpp"
#include "base/mutant.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

// A change of gatekeeper holds all starts for permit_memory, so a short silence is tolerated.
constexpr Duration gatekeeper_patience = std::chrono::seconds{2};
constexpr Duration broken_link_patience = std::chrono::seconds{4};
constexpr Duration gatekeeper_retry = std::chrono::milliseconds{250};

}  // namespace

std::string skill_record_name(std::string_view skill) {
    return Hasher("starling/v1/skill").add(skill).finish().hex().substr(0, 32);
}

Gatekeeper::Gatekeeper(Place place, std::string skill, const SkillLimits& rules)
    : place_(place), skill_(std::move(skill)), rules_(rules), gate_(rules) {}

void Gatekeeper::set_rules(const SkillLimits& rules) {
    rules_ = rules;
    gate_.set_rules(rules);
}

void Gatekeeper::on_wanted(const NodeId& from, const PermitsWanted& wanted, BootTime now) {
    if (now - std::exchange(asked_last_, now) > permit_start_within) asked_since_ = now;
    gate_.on_wanted(from, wanted, now);
}

void Gatekeeper::on_tick(const NamedGatekeeper& named, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    if (retry_at_ && now >= *retry_at_) retry_at_.reset();
    if (term_ != 0 && named.term > term_) resign();
    if (std::exchange(named_term_, named.term) != named.term) asked_since_ = now;
    gate_.on_tick(now);
    const bool is_needed = gate_.needs_serving();
    const bool has_lease = STARLING_MUTANT(454, now < lease_until_, term_ != 0);
    if (is_needed && has_lease) gate_.serve(term_, now, turn.out);  // I1
    const bool is_ending = now + gatekeeper_lease / 2 >= lease_until_;
    const bool must_book = gate_.booking_numbers().latest > gate_.booking_numbers().stored;
    if (!is_needed) missed_since_.reset();
    if (is_confirming_ || retry_at_ || !((is_needed && is_ending) || must_book)) return;  // I3
    if (term_ != 0) return confirm(term_, turn);
    if (may_replace(named, now)) confirm(named.term, turn);
}

// The nodes repeat their requests, so this needs no timer.
bool Gatekeeper::may_replace(const NamedGatekeeper& named, BootTime now) {
    if (named.term == 0 || named.node == place_.gossip.id()) return true;
    if (place_.gossip.may_answer(named.node)) {
        missed_since_.reset();
        return is_better_placed(now);
    }
    if (!missed_since_) missed_since_ = now;
    return now >= *missed_since_ + gatekeeper_patience;
}

// I4
bool Gatekeeper::is_better_placed(BootTime now) const {
    if (asked_last_ - asked_since_ < broken_link_patience) return false;
    if (now - asked_last_ > permit_start_within) return false;
    return std::ranges::all_of(place_.gossip.members(), [&](const gossip::MemberView& member) {
        return member.state != gossip::MemberState::alive || place_.gossip.may_answer(member.id);
    });
}

// One request reads the record, and if necessary takes it over or stores the bookings.
void Gatekeeper::confirm(std::uint64_t replaced_term, const Turn& turn) {
    const BookingNumbers numbers = gate_.booking_numbers();
    std::optional<RateBookings> bookings;
    if (numbers.latest > numbers.stored) bookings = gate_.bookings(turn.now);
    const GatekeeperRecord own{skill_, place_.gossip.id(), place_.boot, term_};
    const auto change = [own, replaced_term, bookings](const Value& current,
                                                       const Turn& at) -> Result<Value> {
        const auto stored = unpacked_record<GatekeeperRecord>(current);
        GatekeeperRecord next = stored.value_or(own);
        if (stored && stored->node == own.node && stored->boot == own.boot) {
            if (bookings && stored->term == own.term) next.bookings = *bookings;
            return packed_record(next);
        }
        if (stored && stored->term != replaced_term) return current;
        next.node = own.node;
        next.boot = own.boot;
        // With the time in it, a term is higher than those that a restore has erased.
        next.term = std::max(next.term + 1, wall_ms(at.now.wall));
        next.is_first = !stored && own.term == 0;
        return packed_record(next);
    };
    const auto then = [this, term = term_, numbers, asked = turn.now.boot_time](
                          const Result<Value>& value, const Turn& at) {
        is_confirming_ = false;
        const auto record = value ? unpacked_record<GatekeeperRecord>(*value) : std::nullopt;
        if (record) on_confirmed(*record, asked, at.now);
        if (record && term != 0 && term == term_) gate_.on_bookings_stored(numbers.latest);
        if (!record || term_ == 0) retry_at_ = at.now.boot_time + gatekeeper_retry;
    };
    is_confirming_ = true;
    place_.records.change(skill_record_name(skill_), change, then, turn, gatekeeper_lease);
}

void Gatekeeper::on_confirmed(const GatekeeperRecord& record, BootTime asked, Moment now) {
    missed_since_.reset();
    if (term_ != 0 && record.term != term_) resign();
    if (record.node != place_.gossip.id() || record.boot != place_.boot) return;
    if (term_ == 0 && !record.is_first) gate_.succeed(record.bookings, now);  // I2
    term_ = record.term;
    lease_until_ = asked + gatekeeper_lease;
}

void Gatekeeper::resign() {
    term_ = 0;
    lease_until_ = {};
    gate_ = SkillGate(rules_);
}

std::optional<BootTime> Gatekeeper::next_deadline() const {
    return earlier(gate_.next_deadline(), retry_at_);
}

}  // namespace starling::node
