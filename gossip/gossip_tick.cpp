// Time: heartbeats, verdicts, refutation, departure and healing.
#include "base/buggify.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "gossip/gossip.hpp"

#include <algorithm>
#include <iterator>

namespace starling::gossip {
namespace {

constexpr std::size_t join_dials = 16;     // at once, while no link is up
constexpr std::size_t dials_waiting = 64;  // beyond these the next round asks again

std::uint32_t ms_of(Duration duration) {
    return static_cast<std::uint32_t>(count_ms(duration));
}

}  // namespace

void Gossip::on_tick(Moment now, Input input, Effects& out) {
    judge_.advance(now.boot_time, input);
    rebuild_rings(now);
    settle_doubts(now, out);
    beat(now.boot_time, out);
    publish_opinions(now, out);
    judge(now, out);
    if (STARLING_MUTANT(40, must_refute_, false)) refute(now, out);
    heal(now, out);
    rebuild_rings(now);
    if (leaving_ || keeps_left_links_) update_neighbours(now.boot_time);
    send_news(now.boot_time, out);
    ask_next(now, out);
    show_root(now.boot_time, out);
}

bool Gossip::on_beat(Moment now, Input input, Effects& out) {
    judge_.advance(now.boot_time, input);
    if (!is_calm()) return false;
    const std::uint64_t before = heartbeats_.changes();
    beat(now.boot_time, out);
    return heartbeats_.changes() == before;
}

// Nothing that came in waits for a tick.
bool Gossip::is_calm() const {
    const bool settled =
        owed_.empty() && doubts_.empty() && ring_doubts_.empty() && !questions_.next_deadline();
    const bool moves = must_refute_ || leaving_ || keeps_left_links_ || detector_.deadline();
    return settled && !moves && published_ == basis() && judged_ == published_;
}

std::optional<BootTime> Gossip::next_beat() const {
    const auto ping = heartbeats_.deadline(judge_.now());
    if (!ping) return beats_.deadline();
    return earlier(beats_.deadline(), judge_.real(*ping));
}

std::optional<BootTime> Gossip::next_but_beats() const {
    std::optional<BootTime> next = heal_at_;
    next = earlier(next, seed_at_);
    next = earlier(next, expected_until_);
    if (peers_.links().empty() && members_.size() > 1) next = earlier(next, join_at_);
    next = earlier(next, showing_.next_deadline());
    next = earlier(next, outbox_.next_deadline());
    next = earlier(next, questions_.next_deadline());
    if (const auto verdict = detector_.deadline()) next = earlier(next, judge_.real(*verdict));
    if (must_refute_ && refuted_) {
        next = earlier(next, judge_.real(*refuted_ + limits::heartbeat_period));
    }
    return next;
}

// ---------------------------------------------------------------- peers

void Gossip::on_roots(const NodeId& peer, const Roots& shown, bool at_once, Moment now,
                      Effects& out) {
    Peer& entry = peers_.at(peer);
    entry.shown = shown;
    const bool state_equal = shown.state == roots_state_;
    if (state_equal) {
        entry.state_equal = now.boot_time;
        note_match(now.boot_time);
    }
    if (STARLING_MUTANT(45, entry.state.observe(state_equal, at_once, now.boot_time), false)) {
        if (entry.is_up) reconcile_.push_back(peer);
        entry.state_due = !entry.is_up;
    }
    if (STARLING_MUTANT(44,
                        entry.table.observe(shown.table == members_.root(), at_once, now.boot_time),
                        false)) {
        if (at_once || !entry.awaits_entries(now.boot_time)) compare_tables(peer, now, out);
    }
    if (shown.table == members_.root()) {
        entry.compared.reset();
        questions_.answered(peer, now.boot_time, rest());
    }
}

void Gossip::compare_tables(const NodeId& peer, Moment now, Effects& out) {
    Peer& entry = peers_.at(peer);
    entry.digest_due = !entry.is_up;
    if (!entry.is_up) return dial(peer);
    questions_.add(peer);
    ask_next(now, out);
}

// One table at a time: whom the first answers bring in step, the others need not be asked.
void Gossip::ask_next(Moment now, Effects& out) {
    while (const auto peer = questions_.next(now.boot_time)) {
        Peer* entry = peers_.find(*peer);
        const bool differs = entry != nullptr && entry->is_up && entry->shown &&
                             entry->shown->table != members_.root();
        if (!differs) continue;
        questions_.asked(*peer, now.boot_time);
        entry->compared = now.boot_time;
        out.send(*peer, members_.digest());
    }
}

// Between two questions.
Duration Gossip::rest() const {
    return outbox_.is_storm() ? Questions::storm_rest : Questions::rest;
}

void Gossip::on_life(const NodeId& peer, Heard heard, Moment now, Effects& out) {
    Peer& entry = peers_.at(peer);
    entry.heard = now.boot_time;
    on_reached(entry, now.boot_time);
    if (heard == Heard::answered) owed_.push_back(peer);
    if (heard == Heard::stranger && members_.state(peer) == MemberState::dead) {
        tell_dead(peer, now, out);
    }
}

// ---------------------------------------------------------------- detection

Detector::Evidence Gossip::evidence() const {
    return {self_,       heartbeats_.may_publish(judge_.now()),
            members_,    rings_,
            heartbeats_, opinions_,
            paths_.grace};
}

Gossip::Basis Gossip::basis() const {
    return {opinions_.changes(), heartbeats_.changes(), rings_made_,
            heartbeats_.may_publish(judge_.now())};
}

void Gossip::on_lag(const NodeId& peer, Duration lag) {
    Duration& known = peers_.at(peer).lag;
    const bool was_behind = known > limits::degraded_after;
    known = lag;
    const bool behind = lag > limits::degraded_after;
    if (behind != was_behind) lag_changes_.push_back({peer, behind});
}

void Gossip::ping(const NodeId& peer, std::uint32_t sequence, Effects& out) {
    if (!peers_.is_up(peer)) return;
    out.send(peer, Ping{sequence, roots(), ms_of(batch_age_), ms_of(turn_age_)});
}

void Gossip::beat(BootTime now, Effects& out) {
    if (const auto observer = beats_.tick(now)) out.send(*observer, pong_to(*observer, 0, now));
    const bool was_isolated = heartbeats_.is_isolated();
    const Heartbeats::Due due = heartbeats_.tick(judge_.now());
    for (const NodeId& subject : due.pings) ping(subject, heartbeats_.sequence_of(subject), out);
    if (!was_isolated && heartbeats_.is_isolated()) {
        isolated_since_ = now;
        out.trace(Event::isolated, heartbeats_.silent_count(judge_.now()));
    }
}

// Brings what I hold of my subjects in line with what I heard of them.
void Gossip::publish_opinions(Moment now, Effects& out) {
    const std::vector<NodeId> owed = std::exchange(owed_, {});
    const Basis current = basis();
    if (owed.empty() && published_ == current) return;
    published_ = current;
    if (leaving_ || !heartbeats_.may_publish(judge_.now())) return;  // I15
    for (const auto& [subject, vote] : heartbeats_.votes()) {
        const Opinions::About* about = opinions_.about(subject);
        const Opinion* mine = nullptr;
        if (about != nullptr && about->contains(self_)) mine = &about->at(self_);
        const bool vouch = mine == nullptr && std::ranges::find(owed, subject) != owed.end();
        const bool differs = mine == nullptr ? is_down(vote) : mine->vote != vote;
        if (differs || vouch) publish(subject, vote, now, out);
    }
}

void Gossip::publish(const NodeId& subject, Vote vote, Moment now, Effects& out) {
    const auto record = members_.find(subject);
    if (!record || record->state() != MemberState::alive) return;
    const Opinion opinion{subject, record->claim()->boot, record->claim()->incarnation,
                          self_,   own_claim().boot,      ++opinion_sequence_,
                          vote};
    opinions_.take(opinion);
    outbox_.put(opinion, self_, now.boot_time);
    out.trace(Event::opinion_given, subject.prefix(), static_cast<std::uint64_t>(vote),
              opinion_sequence_);
}

// What is to be said anew: nothing while evidence and clock give no cause.
std::vector<Judgement> Gossip::verdicts() {
    const Basis current = basis();
    const auto due = detector_.deadline();
    if (judged_ == current && !(due && judge_.now() >= *due)) return {};
    const std::vector<NodeId> touched = opinions_.take_touched();
    std::vector<Judgement> found = judged_ && judged_->differs_in_opinions_only(current)
                                       ? detector_.judge_touched(evidence(), touched, judge_.now())
                                       : detector_.judge(evidence(), judge_.now());
    judged_.reset();  // what is found may change the evidence
    if (found.empty()) judged_ = current;
    return found;
}

void Gossip::judge(Moment now, Effects& out) {
    for (const Judgement& each : verdicts()) {
        if (each.subject == self_) {
            must_refute_ = must_refute_ || each.finding == Finding::suspect;
        } else if (each.finding == Finding::dead) {
            const Claim& claim = *members_.find(each.subject)->claim();
            bury({each.subject, claim.boot, claim.incarnation, each.cause, 0}, self_, now, out);
        } else {
            note(each.subject, each.cause, out);
        }
    }
}

void Gossip::declare_dead(const NodeId& id, Moment now, Effects& out) {
    if (id == self_ || members_.state(id) != MemberState::alive) return;
    const Claim& claim = *members_.find(id)->claim();
    bury({id, claim.boot, claim.incarnation, Cause::silent, 0}, self_, now, out);
}

// ---------------------------------------------------------------- showing

Pong Gossip::pong_to(const NodeId& peer, std::uint32_t sequence, BootTime now) const {
    Pong pong = showing_pong();
    pong.sequence = sequence;
    pong.next_ms = ms_of(beats_.next_to(peer, now));
    return pong;
}

Pong Gossip::showing_pong() const {
    Pong pong;
    pong.roots = roots();
    pong.batch_age_ms = ms_of(batch_age_);
    pong.last_turn_ms = ms_of(turn_age_);
    return pong;
}

// A new table root is shown a moment after it settled to whoever joins or leaves, and waits for
// agreement.  Links that are settled wait for heartbeats.  In a storm there is nothing to agree on.
void Gossip::show_root(BootTime now, Effects& out) {
    if (!has_newcomers(now)) return showing_.pass(members_.root());
    if (!showing_.is_due(members_.root(), now)) return;
    std::vector<NodeId> links;
    std::ranges::copy_if(peers_.links(), std::back_inserter(links),
                         [&](const NodeId& id) { return !is_settled(id, *peers_.find(id), now); });
    out.send_all(links, showing_pong());
}

// ---------------------------------------------------------------- healing

std::vector<NodeId> Gossip::unmet_of(std::vector<NodeId> ids) const {
    std::erase_if(ids, [&](const NodeId& id) { return !is_unmet(id); });
    return ids;
}

bool Gossip::has_unmet() const {
    return members_.any_absent([&](const NodeId& id) { return is_unmet(id); });
}

// Who is not linked, and did not leave since this node started.
bool Gossip::is_unmet(const NodeId& id) const {
    if (id == self_ || peers_.is_up(id)) return false;
    const Members::Record record = *members_.find(id);
    if (record.state() != MemberState::left) {
        return STARLING_MUTANT(43, true, record.state() != MemberState::dead);
    }
    // Who left before this node started may be back, and know nobody who is here.
    const Peer* peer = peers_.find(id);
    return peer == nullptr || peer->heard == BootTime{};
}

void Gossip::dial(const NodeId& peer) {
    if (leaving_ || dials_.size() >= dials_waiting) return;
    if (std::ranges::find(dials_, peer) == dials_.end()) dials_.push_back(peer);
}

// Everybody who is absent is dialled about once a round, by one of those who are there: of a few
// who were cut off each dials several.
std::size_t Gossip::heal_dials() {
    const std::size_t alive = alive_count();
    return std::min(join_dials, (members_.absent_count() + rng_.below(alive)) / alive);
}

void Gossip::heal(Moment now, Effects& out) {
    const BootTime time = now.boot_time;
    if (leaving_) {
        heal_at_ = seed_at_ = join_at_ = time + limits::seed_period;
        return;
    }
    const bool is_joining = peers_.links().empty() && time >= join_at_;
    if (is_joining) {
        // Who is alive by the table may be where it was, though all whom this node observes moved.
        dial_some(unmet_of(members_.ids()), join_dials, out);
        join_at_ =
            time + limits::heartbeat_period +
            full_jitter(rng_, limits::heartbeat_period, limits::heal_period, join_attempt_++);
    }
    if (time >= heal_at_) {
        const bool early = STARLING_BUGGIFY(heal_early);
        heal_at_ = time + (early ? limits::heal_period / 4 : limits::heal_period);
        look_for_ways_here(time, out);
        const std::size_t dials = heal_dials();
        if (dials > 0) dial_some(unmet_of(members_.absent()), dials, out);
        for (const NodeId& id : members_.forget(time)) changed(id, self_, now, out);
        doubt_rings(time);
        distances_.expire(time);
    }
    if (time >= seed_at_) {
        seed_at_ = time + rng_.between(limits::seed_period * 4 / 5, limits::seed_period * 6 / 5);
        dial_some(unmet_of(members_.absent()), 1, out);
    }
}

void Gossip::dial_some(std::vector<NodeId> candidates, std::size_t count, Effects& out) {
    rng_.shuffle(std::span(candidates));
    for (const NodeId& id : std::span(candidates).first(std::min(count, candidates.size()))) {
        dial(id);
        STARLING_PROBE(heal_dialled);
        out.trace(Event::heal_dialled, id.prefix());
    }
}

}  // namespace starling::gossip
