#include "quorum/proposer.hpp"

#include "base/assert.hpp"
#include "base/buggify.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "quorum/freeing.hpp"
#include "quorum/names.hpp"

#include <algorithm>
#include <utility>

namespace starling::quorum {
namespace {

using namespace std::chrono_literals;

// Measured with five proposers on one register, each hop 1 ms: rests up to 64 times an accept
// starve a proposer for 3 s, up to 4 times for 0.1 s, since losers leap ahead instead of waiting
// their turn.
constexpr unsigned rest_doublings_max = 2;
constexpr unsigned leap_doublings_max = 6;
constexpr unsigned retried_at_once = 2;

constexpr std::size_t gathered_min = 4;
constexpr Duration gathers_at_most = 5ms;

// A voter that has not answered may only be far away, and a new ballot would void its answer. So a
// request is repeated under its ballot, until the wait between two repetitions exceeds this.
constexpr Duration repeated_after_max = 2500ms;

constexpr Duration slot_lifetime = limits::ended_name_kept * 4 / 5;
constexpr Duration freed_together = 100ms;  // names that end within it are freed by one message

bool blocks(const Votes& votes, const Electorate& electorate) {
    return votes.count() + electorate.majority() > electorate.seated().size();
}

bool may_have_result(const Waiting& waiting) {
    const bool tried = waiting.first_accept != 0 && !is_repeatable(waiting.operation.change);
    return tried || may_be_remembered(waiting.operation);
}

// I9
bool lacks_rules(const Waiting& waiting, std::uint64_t version) {
    const auto* edit = std::get_if<Edit>(&waiting.operation.change);
    if (edit == nullptr || edit->rules == nullptr || edit->key == rules_key) return false;
    return STARLING_MUTANT(227, edit->rules->version() < version, false);
}

const FreeName* freeing_of(const Waiting& waiting) {
    return std::get_if<FreeName>(&waiting.operation.change);
}

// It exceeds the usual time of a round, however far the voters are.
Duration round_patience(const Pace& pace, unsigned timeouts) {
    return std::max(Desk::patience(pace, timeouts), std::min<Duration>(3 * pace.mean(), 10s));
}

Prepare prepare_of(const std::string& name, const Ballot& ballot, const std::deque<Waiting>& queue,
                   const Electorate& electorate) {
    Prepare message{name, ballot, {}, electorate.epoch()};
    for (const Waiting& waiting : queue) {
        if (waiting.asked_in != ballot.round) continue;
        message.asked.push_back(remembered_id(waiting.operation));
    }
    return message;
}

}  // namespace

void Proposer::submit(Waiting waiting, Moment now, Effects& out) {
    STARLING_ASSERT(queue_.size() < 2 * limits::register_waiting);
    const auto is_twin = [&](const Waiting& other) {
        return !other.operation.id.stream.empty() && other.operation.id == waiting.operation.id;
    };
    if (std::ranges::any_of(blocked_, is_twin)) unblock();
    for (Waiting& other : queue_) {  // the same operation twice: neither may speak for both
        if (!is_twin(other)) continue;
        other.operation.retried = waiting.operation.retried = true;
    }
    if (queue_.empty()) lacks_room_ = false;
    if (phase_ == Phase::preparing) waiting.joined = ballot_.round;  // I2
    const auto is_before = [](const Waiting& a, const Waiting& b) {
        return waited_of(a.operation) > waited_of(b.operation);
    };
    const auto place = std::ranges::upper_bound(queue_, waiting, is_before);
    queue_.insert(place, std::move(waiting));
    if (phase_ == Phase::idle || phase_ == Phase::gathering) go_on(now, out);
}

// Once enough have come, or no more are expected.
void Proposer::go_on(Moment now, Effects& out) {
    if (queue_.empty()) return start(now, out);
    const bool gathers = queue_.size() < together_;
    until_ = std::max(gathers ? gathers_until_ : BootTime{},
                      turns_.yields_until(waited_of(queue_.front().operation)));
    if (until_ <= now.boot_time) return start(now, out);
    phase_ = Phase::gathering;
}

void Proposer::start(Moment now, Effects& out) {
    phase_ = Phase::idle;
    if (queue_.empty()) return;
    if (!slot_ || must_ask(now.boot_time)) {
        prepare(now, out);
        return;
    }
    STARLING_PROBE(slot_used);
    use_again();
    Slot slot = *std::exchange(slot_, std::nullopt);  // I1
    ballot_ = slot.ballot;
    best_ = {slot.base_round, {}, {}};
    base_ = std::move(slot.base);
    since_ = slot.since;
    propose(Base::reserved, now, out);
}

void Proposer::prepare(Moment now, Effects& out) {
    slot_.reset();
    use_again();
    // What a loser learned is old when its next request arrives: it leaps ahead of a busy winner.
    desk_->round += limits::register_window * ((1U << std::min(lost_, leap_doublings_max)) - 1);
    ballot_ = {desk_->next_round(), desk_->self, desk_->boot};
    identical_ = true;
    best_ = {};
    base_ = {};
    aside_ = {};
    rules_ = 0;
    floor_ = {~0ULL, ~0ULL};
    since_ = now.boot_time;
    begin_attempt(Phase::preparing, now);
    for (Waiting& waiting : queue_) {
        if (may_have_result(waiting)) waiting.asked_in = ballot_.round;
    }
    out.send_all(desk_->electorate.seated(), prepare_of(name_, ballot_, queue_, desk_->electorate));
}

void Proposer::begin_attempt(Phase phase, Moment now) {
    phase_ = phase;
    votes_.clear();
    conflicts_.clear();
    full_.clear();
    heard_.clear();
    rival_busy_ = undecided_ = false;
    started_ = now.boot_time;
    const Duration patience = round_patience(desk_->writes, timeouts_);
    until_ = now.boot_time + (STARLING_BUGGIFY(ballot_expires_early) ? patience / 8 : patience);
}

VoteCounted Proposer::on_promise(const NodeId& from, const Promise& message, Moment now,
                                 Effects& out) {
    const auto voter = desk_->electorate.index_of({from, message.journal});
    if (!voter) return VoteCounted::unknown_voter;
    if (message.accepted.round >= message.ballot.round) return VoteCounted::impossible;
    desk_->learn(message.accepted.round);
    if (phase_ != Phase::preparing || message.ballot != ballot_) return VoteCounted::stale;
    if (votes_.has(*voter)) return VoteCounted::repeated;
    const auto is_behind = [&](const Waiting& each) { return lacks_rules(each, message.rules); };
    if (std::ranges::any_of(queue_, is_behind)) {
        return on_conflict(from, {name_, ballot_, message.journal, 0, 0, Refusal::busy}, now, out);
    }
    rules_ = std::max(rules_, message.rules);
    if (votes_.count() > 0 && message.accepted != best_) {
        STARLING_PROBE(promises_differ);
        identical_ = false;
    }
    agreed_ = votes_.count() == 0 ? message.unchanged : std::min(agreed_, message.unchanged);
    if (votes_.count() == 0 ||
        STARLING_MUTANT(7, message.accepted > best_, message.accepted < best_)) {
        best_ = message.accepted;
        base_ = message.state;
        since_ = now.boot_time - message.unchanged;
    }
    // The age of a decision rests on wall clocks after a restart, so the youngest report counts.
    if (std::holds_alternative<Decision>(base_.snapshot.contents)) {
        if (message.accepted == best_) since_ = std::max(since_, now.boot_time - message.unchanged);
    } else if (STARLING_MUTANT(15, message.accepted == best_, true)) {
        // A voter that missed a renewal tells of another lease.
        since_ = std::min(since_, now.boot_time - message.unchanged);
    }
    // Who has no record dropped it when the name last came free, or later: its floor is as high.
    if (message.accepted.is_zero()) {
        floor_.all = std::min(floor_.all, message.floor.all);
        floor_.named = std::min(floor_.named, message.floor.named);
    }
    for (const Entry& entry : message.aside.entries) aside_.add(entry);
    aside_.dropped = std::max(aside_.dropped, message.aside.dropped);
    votes_.add(*voter);
    heard_.add(*voter);
    if (votes_.count() >= desk_->electorate.majority()) {
        desk_->writes.note(now.boot_time - started_);
        propose(identical_ ? Base::settled : Base::unsettled, now, out);
    } else {
        on_heard(now, out);
    }
    return VoteCounted::counted;
}

void Proposer::propose(Base how, Moment now, Effects& out) {
    std::erase_if(unresolved_, [&](const Unresolved& each) { return each.until <= now.boot_time; });
    if (best_.is_zero()) base_.forgotten = floor_;
    if (how == Base::unsettled && is_crowded(base_)) {  // once it is chosen there is room again
        batch_.clear();
        return send_accept(base_, now, out);
    }
    State next = base_;
    if (how != Base::unsettled) set_aside(next, desk_->is_removed);
    apply_batch(
        next, {ballot_.round, desk_->self, wall_ms(now.wall), now.boot_time - since_, lacks_room_});
    if (batch_.empty()) return prepare(now, out);
    if (!needs_round(how)) {
        STARLING_PROBE(round_not_needed);
        slot_ = Slot{ballot_, base_, best_.round, since_, now.boot_time};  // promised and unused
        lost_ = timeouts_ = 0;
        complete(now, out);
        start(now, out);
        return;
    }
    const bool changed =
        std::ranges::any_of(batch_, [](auto& done) { return done.result.changed; });
    send_accept(changed ? std::move(next) : base_, now, out);
}

// Applies waiting operations in order; fills batch_ (I4).
void Proposer::apply_batch(State& next, Stamp stamp) {
    // Half of the free window, so that the other nodes' operations find room too.
    const std::size_t quota = (limits::register_window - next.window.size() + 1) / 2;
    std::size_t added = 0;
    batch_.clear();
    for (Waiting& waiting : queue_) {
        if (!has_room(next, stamp.round) || added > quota || lacks_rules(waiting, rules_)) break;
        const bool unasked = waiting.asked_in != ballot_.round;
        if (next.aside != 0 && unasked && may_have_result(waiting)) break;  // I5
        Operation& operation = waiting.operation;
        if (operation.id.stream == desk_->stream) operation.done_below = own_done_below();
        const std::size_t results = next.window.size();
        const Result result = apply(next, operation, stamp, aside_);
        if (next.window.size() > results) ++added;
        if (result.changed) stamp.unchanged = {};
        batch_.push_back({waiting.ticket, result, next.snapshot, stamp.unchanged});
    }
}

// I2
bool Proposer::needs_round(Base how) const {
    if (how != Base::settled) return STARLING_MUTANT(8, true, false);
    return std::ranges::any_of(batch_, [&](const Done& done) {
        if (done.result.changed) return true;
        const auto waiting = std::ranges::find(queue_, done.ticket, &Waiting::ticket);
        const bool frees = freeing_of(*waiting) != nullptr && !best_.is_zero() &&
                           done.result.outcome == Outcome::applied;
        const auto* identity = std::get_if<Identity>(&waiting->operation.change);
        if (identity != nullptr && identity->rewrites) return true;
        return frees || waiting->first_accept != 0 || waiting->joined == ballot_.round;
    });
}

void Proposer::send_accept(State state, Moment now, Effects& out) {
    for (const Done& done : batch_) {
        Waiting* waiting = find(done.ticket);
        if (!done.result.changed || waiting->first_accept != 0) continue;
        waiting->first_accept = ballot_.round;
        auto& after = waiting->operation.tried_after;
        if (!after) after = ballot_.round - 1;
    }
    // The holder of a lease or an intent is the next to change it.
    const auto* lease = std::get_if<Lease>(&state.snapshot.contents);
    const bool holds = state.snapshot.intent ||
                       (lease != nullptr && !lease->released && lease->holder.node == desk_->self);
    const bool warm = holds || base_.snapshot.version == 0 || base_.snapshot.by == desk_->self ||
                      batch_.size() < queue_.size();
    next_round_ = warm ? desk_->next_round() : 0;
    if (state.snapshot != base_.snapshot) since_ = now.boot_time;
    state_ = std::move(state);
    note_end(now);
    begin_attempt(Phase::accepting, now);
    out.send_all(desk_->electorate.seated(),
                 Accept{name_, ballot_, next_round_, state_, desk_->electorate.epoch()});
}

VoteCounted Proposer::on_accepted(const NodeId& from, const Accepted& message, Moment now,
                                  Effects& out) {
    const auto voter = desk_->electorate.index_of({from, message.journal});
    if (!voter) return VoteCounted::unknown_voter;
    const bool ours = message.ballot.node == desk_->self && message.ballot.boot == desk_->boot;
    if (ours && parting_ && message.ballot.round == parting_->round) note_given_up(*voter);
    if (phase_ != Phase::accepting || message.ballot != ballot_) return VoteCounted::stale;
    if (votes_.has(*voter)) return VoteCounted::repeated;
    votes_.add(*voter);
    heard_.add(*voter);
    if (votes_.count() < desk_->electorate.majority()) {
        on_heard(now, out);
        return VoteCounted::counted;
    }
    desk_->writes.note(now.boot_time - started_);
    if (next_round_ != 0) {
        slot_ = Slot{{next_round_, desk_->self, desk_->boot},
                     std::move(state_),
                     ballot_.round,
                     since_,
                     now.boot_time};
    }
    lost_ = timeouts_ = 0;
    together_ = std::max(batch_.size(), together_ - together_ / 8);
    const bool gathers = together_ >= gathered_min;
    if (gathers) gathers_until_ = now.boot_time + std::min(desk_->writes.mean(), gathers_at_most);
    complete(now, out);
    go_on(now, out);
    return VoteCounted::counted;
}

// Whether the state that goes out is the end of the register (I6).
void Proposer::note_end(Moment now) {
    use_again();
    const auto kept = over_after(state_);
    if (!kept) return;
    const bool long_kept = std::ranges::any_of(queue_, [&](const Waiting& waiting) {
        const auto* freeing = freeing_of(waiting);
        return freeing != nullptr && freeing->kept == best_ && state_ == base_;
    });
    if (!long_kept && *kept > limits::ended_name_kept) return;  // a voter looks after it
    const bool is_decision = std::holds_alternative<Decision>(state_.snapshot.contents);
    const bool agree = identical_ && agreed_ >= desk_->decision_retention;
    if (is_decision && STARLING_MUTANT(105, !agree, false)) return;  // that voter's clock is wrong
    const BootTime due = now.boot_time + (long_kept ? Duration{} : *kept);
    const Duration past = due.time_since_epoch() % freed_together;
    parting_ = Parting{ballot_.round, due - past + freed_together, {}};
}

void Proposer::note_given_up(std::size_t voter) {
    const std::size_t all =
        STARLING_MUTANT(95, desk_->electorate.seated().size(), desk_->electorate.majority());
    if (parting_->accepted.has(voter)) return;
    parting_->accepted.add(voter);
    if (parting_->accepted.count() == all) desk_->ended[{parting_->due, name_}] = parting_->round;
}

// Also when this proposer is forgotten then: what it reserved may be under way.
void Proposer::use_again() {
    if (parting_) desk_->ended.erase({parting_->due, name_});
    parting_.reset();
}

void Proposer::complete(Moment now, Effects& out) {
    for (Done& done : batch_) {
        Waiting* waiting = find(done.ticket);
        if (waiting == nullptr) {
            STARLING_PROBE(deadline_before_result);
            continue;
        }  // its deadline came first
        if (block(*waiting, done, now.boot_time)) continue;
        const bool is_intent = intent_edit_of(waiting->operation.change) != nullptr;
        if (done.result.changed && done.result.outcome == Outcome::applied && !is_intent) {
            out.trace(Event::register_changed, trace_name(name_), done.result.version,
                      ballot_.round);
        }
        const Receipt receipt{waiting->operation.id, waiting->after()};
        Finished finished{done.ticket,         done.result.outcome, done.result.reason,
                          done.result.version, done.snapshot,       receipt,
                          done.unchanged};
        const Duration waited = waited_of(waiting->operation);
        if (done.result.reason == Reason::version_mismatch && waited > Duration{}) {
            turns_.hold(std::move(finished), waited, waiting->deadline, now.boot_time);
        } else {
            desk_->finished.push_back(std::move(finished));
        }
        if (const auto* settled = std::get_if<Settle>(&waiting->operation.change)) {
            std::erase_if(unresolved_, [&](const Unresolved& each) {
                return settled->target.id == OpId{desk_->stream, each.seq};
            });
        }
        drop(done.ticket);
    }
    if (!batch_.empty()) turns_.on_round(batch_.back().snapshot, now.boot_time, desk_->finished);
    if (!batch_.empty() && !batch_.back().snapshot.intent) unblock();
    batch_.clear();
    lacks_room_ = false;
    base_ = {};
    state_ = {};
}

// I8
void Proposer::on_electorate(Moment now, Effects& out) {
    slot_.reset();
    parting_.reset();
    if (phase_ == Phase::preparing || phase_ == Phase::accepting) prepare(now, out);
}

VoteCounted Proposer::on_conflict(const NodeId& from, const Conflict& message, Moment now,
                                  Effects& out) {
    const auto voter = desk_->electorate.index_of({from, message.journal});
    if (!voter) return VoteCounted::unknown_voter;
    desk_->learn(std::max(message.round, message.floor));
    const bool running = phase_ == Phase::preparing || phase_ == Phase::accepting;
    if (!running || message.ballot != ballot_) return VoteCounted::stale;
    if (conflicts_.has(*voter)) return VoteCounted::repeated;
    conflicts_.add(*voter);
    heard_.add(*voter);
    if (message.refusal == Refusal::table_full) full_.add(*voter);
    if (message.refusal == Refusal::busy) rival_busy_ = true;
    if (blocks(full_, desk_->electorate)) {
        on_table_full(now, out);
    } else if (blocks(conflicts_, desk_->electorate)) {
        on_lost(now, out);
    } else {
        on_heard(now, out);
    }
    return VoteCounted::counted;
}

// An answer came and decided nothing yet.
void Proposer::on_heard(Moment now, Effects& out) {
    if (heard_.count() < desk_->electorate.majority()) return;
    if (desk_->nobody_left(heard_.count())) {
        on_lost(now, out);
        return;
    }
    if (undecided_) return;
    STARLING_PROBE(stragglers_waited_for);
    undecided_ = true;
    until_ = std::min(until_, now.boot_time + Desk::patience_for_stragglers(desk_->writes));
}

void Proposer::on_lost(Moment now, Effects& out) {
    STARLING_PROBE(round_lost);
    out.trace(Event::round_lost, trace_name(name_), ballot_.round, desk_->round);
    slot_.reset();
    ++lost_;
    desk_->note_contended(name_, now.boot_time);
    const bool is_urgent =  // a lease could expire while its distant holder rests
        !queue_.empty() && std::holds_alternative<RenewLease>(queue_.front().operation.change);
    if ((!rival_busy_ || is_urgent) && lost_ <= retried_at_once) return prepare(now, out);
    // A proposer that never wins must learn from its losses how far the voters are. A quick loss
    // says nothing about that, because the nearest voters alone can refuse a ballot.
    desk_->writes.note(std::max(now.boot_time - started_, desk_->writes.mean()));
    const Duration base = std::max<Duration>(desk_->writes.mean(), 1ms);
    const Duration cap = doubled(base, rest_doublings_max);
    STARLING_PROBE(proposer_rests);
    phase_ = Phase::resting;
    // The rival gets the time for at least one accept.
    const Duration rest = base + full_jitter(desk_->rng, base, cap, lost_);
    until_ = now.boot_time + (STARLING_BUGGIFY(loser_retries_at_once) ? Duration{1} : rest);
}

// A minority may have accepted the larger value, so only another round makes its refusal certain.
void Proposer::on_table_full(Moment now, Effects& out) {
    if (phase_ == Phase::accepting && !std::exchange(lacks_room_, true)) return prepare(now, out);
    slot_.reset();
    phase_ = Phase::idle;
    while (!queue_.empty()) {
        end(queue_.front(), Reason::table_full, now, out);
        queue_.pop_front();
    }
}

void Proposer::on_tick(Moment now, Effects& out) {
    if (!blocked_.empty() && now.boot_time >= unblocks_at_) {
        unblock();
        expire(now, out);
        if (phase_ == Phase::idle) start(now, out);
    }
    expire(now, out);
    turns_.on_tick(now.boot_time, desk_->finished);
    if (phase_ == Phase::idle || now.boot_time < until_) return;
    if (phase_ == Phase::resting || phase_ == Phase::gathering) {
        start(now, out);
        return;
    }
    if (undecided_) {
        STARLING_PROBE(stragglers_stayed_away);
        on_lost(now, out);
        return;
    }
    ++timeouts_;
    if (now.boot_time - started_ > repeated_after_max || STARLING_BUGGIFY(ballot_expires_early)) {
        STARLING_PROBE(ballot_timed_out);
        return prepare(now, out);  // I1: the ballot that got no majority in time is gone
    }
    started_ = now.boot_time;  // the pace must not count an outage as distance
    until_ = now.boot_time + round_patience(desk_->writes, timeouts_);
    const Electorate& voters = desk_->electorate;
    if (phase_ == Phase::preparing) {
        return out.send_all(voters.seated(), prepare_of(name_, ballot_, queue_, voters));
    }
    out.send_all(voters.seated(), Accept{name_, ballot_, next_round_, state_, voters.epoch()});
}

// Whether an operation waits that the slot cannot tell the result of (I5).
bool Proposer::must_ask(BootTime now) const {
    const bool old = now - slot_->made >= slot_lifetime;  // I7
    return std::ranges::any_of(queue_, [&](const Waiting& waiting) {
        const bool once = !is_repeatable(waiting.operation.change);
        return (old && once) || freeing_of(waiting) != nullptr ||
               (slot_->base.aside != 0 && may_have_result(waiting));
    });
}

}  // namespace starling::quorum
