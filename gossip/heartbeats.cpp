#include "gossip/heartbeats.hpp"

#include "base/limits.hpp"
#include "gossip/beats.hpp"
#include "gossip/rings.hpp"

#include <algorithm>

namespace starling::gossip {
namespace {

// By so much a routine ping may be early, in a turn that something else caused.
constexpr Duration ping_head_start = limits::heartbeat_period * 4 / 5;
constexpr Duration beat_lateness = std::chrono::milliseconds{20};  // that nobody asks about
constexpr Duration measured_every = std::chrono::seconds{30};
constexpr Duration measured_again = std::chrono::seconds{2};
constexpr Duration deviation_usual = std::chrono::milliseconds{100};

// Nobody has more observers than a full mesh.
constexpr Duration promise_max = limits::heartbeat_period * 2 * Rings::rings_max;

}  // namespace

std::vector<NodeId> Heartbeats::watch(std::span<const NodeId> subjects, JudgeTime now) {
    ++changes_;
    idle_until_ = due_at_ = JudgeTime::min();
    std::erase_if(watched_, [&](const auto& each) {
        return std::ranges::find(subjects, each.first) == subjects.end();
    });
    std::vector<NodeId> added;
    for (const NodeId& subject : subjects) {
        Watch fresh;
        fresh.since = fresh.heard = fresh.pinged = now;
        const auto place =
            std::ranges::lower_bound(watched_, subject, {}, &Watched::value_type::first);
        if (place != watched_.end() && place->first == subject) continue;
        watched_.insert(place, {subject, fresh});
        added.push_back(subject);
    }
    return added;
}

void Heartbeats::follow(const Paths& paths) {
    for (auto& [subject, watch] : watched_) {
        const MappedPath* path = paths.find(subject);
        if (path != nullptr && path->hops > 1) watch.round_trip = path->round_trip;
        if (std::exchange(watch.has_path, path != nullptr) == (path != nullptr)) continue;
        idle_until_ = due_at_ = JudgeTime::min();
        watch.wants_ping = watch.wants_ping || !watch.has_path;
        watch.was_linked = true;  // the map has done the work of the first dial
        watch.asked.reset();
        changes_ += std::exchange(watch.reported, false) ? 1U : 0U;
    }
}

void Heartbeats::renew(const NodeId& subject, JudgeTime now) {
    const auto found = find(subject);
    if (found == watched_.end()) return;
    ++changes_;
    Watch& watch = found->second;
    const Watch before = std::exchange(watch, Watch{});
    watch.since = watch.heard = watch.pinged = now;
    watch.was_linked = before.was_linked;
    watch.has_path = before.has_path;
    watch.round_trip = before.round_trip;  // of the path, not of a life
    watch.deviation = before.deviation;
}

Heard Heartbeats::on_heard(const NodeId& peer, JudgeTime now) {
    const auto found = find(peer);
    if (found == watched_.end()) return Heard::stranger;
    Watch& watch = found->second;
    // What a killed process left in the sockets is read after the refusal: no sign of life.
    if (watch.refused) return Heard::expected;
    const bool reported = watch.reported;
    const bool owed = watch.owes_answer;
    watch.heard = now;
    watch.asked.reset();
    watch.reported = watch.owes_answer = watch.wants_ping = false;
    changes_ += reported ? 1U : 0U;
    if (reported) return Heard::recovered;
    return owed ? Heard::answered : Heard::expected;
}

void Heartbeats::on_pong(const NodeId& peer, std::uint32_t sequence, JudgeTime now) {
    const auto found = find(peer);
    if (sequence == 0 || found == watched_.end()) return;
    Watch& watch = found->second;
    if (sequence == watch.sequence) {
        watch.answered = sequence;
        watch.late_sample.reset();
        add_sample(watch, std::max(now - watch.pinged, Duration::zero()));
    } else if (sequence == watch.timed) {  // I8
        watch.answered = std::max(watch.answered, sequence);
        const Duration sample = now - watch.timed_at;
        if (watch.late_sample) add_sample(watch, std::min(sample, *watch.late_sample));
        watch.late_sample = sample;
    }
    if (sequence >= watch.timed) watch.timed = 0;
}

void Heartbeats::add_sample(Watch& watch, Duration sample) {
    if (watch.round_trip == Duration::zero()) {
        watch.round_trip = sample;
        watch.deviation = sample / 2;
        return;
    }
    const Duration error = sample - watch.round_trip;
    watch.deviation += (std::max(error, -error) - watch.deviation) / 4;
    watch.round_trip += error / 8;
}

void Heartbeats::on_promised(const NodeId& peer, JudgeTime next) {
    const auto found = find(peer);
    if (found == watched_.end()) return;
    Watch& watch = found->second;
    // The beats of a mapped subject are slower, and nothing depends on their punctuality.
    const Duration lateness = watch.has_path ? limits::heartbeat_period : Duration{};
    // `heard` is still the time of the beat before this one.
    const Duration most = watch.has_path ? 2 * Beats::round_max + lateness : promise_max;
    watch.promised = std::min(next, watch.heard + most) + lateness;
}

bool Heartbeats::on_link_up(const NodeId& peer, JudgeTime now) {
    const auto found = find(peer);
    if (found == watched_.end()) return false;
    found->second.was_linked = true;
    if (!found->second.refused) return false;
    on_hello(peer, now);
    return true;
}

bool Heartbeats::on_refused(const NodeId& peer) {
    const auto found = find(peer);
    if (found == watched_.end() || found->second.refused) return false;
    found->second.refused = true;
    ++changes_;
    return true;
}

Heard Heartbeats::on_hello(const NodeId& peer, JudgeTime now) {
    const auto found = find(peer);
    if (found == watched_.end()) return Heard::stranger;
    const bool refused = std::exchange(found->second.refused, false);
    changes_ += refused ? 1U : 0U;
    const Heard heard = on_heard(peer, now);
    return refused ? Heard::recovered : heard;
}

void Heartbeats::ask(const NodeId& subject, std::uint32_t above) {
    const auto found = find(subject);
    if (found != watched_.end() && found->second.sequence <= above) found->second.wants_ping = true;
}

bool Heartbeats::has_answered(const NodeId& subject, std::uint32_t above) const {
    const auto found = find(subject);
    return found != watched_.end() && found->second.answered > above;
}

bool Heartbeats::on_accused(const NodeId& subject, JudgeTime now) {
    const auto found = find(subject);
    if (found == watched_.end()) return false;
    Watch& watch = found->second;
    if (watch.refused || watch.reported) return false;  // my opinion is out
    if (watch.has_path || now - watch.heard <= ack_of(watch)) return true;
    watch.owes_answer = true;
    watch.wants_ping = !watch.asked.has_value();
    return false;
}

// Whatever comes in of a subject passes here, and may change what is due.
Heartbeats::Watched::iterator Heartbeats::find(const NodeId& subject) {
    const auto place = std::ranges::lower_bound(watched_, subject, {}, &Watched::value_type::first);
    if (place == watched_.end() || place->first != subject) return watched_.end();
    idle_until_ = due_at_ = JudgeTime::min();
    return place;
}

Heartbeats::Watched::const_iterator Heartbeats::find(const NodeId& subject) const {
    const auto place = std::ranges::lower_bound(watched_, subject, {}, &Watched::value_type::first);
    return place != watched_.end() && place->first == subject ? place : watched_.end();
}

Heartbeats::Due Heartbeats::tick(JudgeTime now) {
    Due due;
    if (now < idle_until_) return due;  // I6
    update_isolation(now);
    update_outage(now);
    find_silent(now, due);
    for (auto& [subject, watch] : watched_) {
        if (watch.wants_ping) ping(subject, watch, now, due);
    }
    ping_routinely(now, due);
    if (!watched_.empty() && !isolated_ && !has_doubt(now)) {
        due_at_ = next_after(now);
        idle_until_ = std::min(due_at_, routine_at(ping_head_start));
    }
    return due;
}

std::optional<JudgeTime> Heartbeats::deadline(JudgeTime now) const {
    if (watched_.empty()) return std::nullopt;
    return now < due_at_ ? due_at_ : next_after(now);
}

// Whether somebody is overdue whom I do not accuse.
bool Heartbeats::has_doubt(JudgeTime now) const {
    return std::ranges::any_of(watched_, [&](const auto& each) {
        return !each.second.reported && is_overdue(each.second, now);
    });
}

JudgeTime Heartbeats::next_after(JudgeTime now) const {
    JudgeTime next = routine_at();
    const auto consider = [&](JudgeTime time) {
        if (time > now) next = std::min(next, time);
    };
    for (const auto& [subject, watch] : watched_) {
        if (!watch.asked || watch.reported || watch.refused) continue;
        consider(overdue_at(watch));
        consider(overdue_at(watch) + ack_of(watch));
    }
    if (isolated_) consider(*isolated_ + limits::suspicion_max);
    return std::max(next, now);
}

std::vector<std::pair<NodeId, Vote>> Heartbeats::votes() const {
    std::vector<std::pair<NodeId, Vote>> votes;
    for (const auto& [subject, watch] : watched_) {
        const Vote down = watch.reported ? Vote::down_silent : Vote::up;
        votes.emplace_back(subject, watch.refused ? Vote::down_refused : down);
    }
    return votes;
}

bool Heartbeats::may_publish(JudgeTime now) const {
    return !isolated_ || now - *isolated_ >= limits::suspicion_max;
}

std::size_t Heartbeats::silent_count(JudgeTime now) const {
    const auto silent = [&](const auto& each) { return is_overdue(each.second, now); };
    return static_cast<std::size_t>(std::ranges::count_if(watched_, silent));
}

std::vector<Overdue> Heartbeats::overdue(JudgeTime now) const {
    std::vector<Overdue> all;
    for (const auto& [subject, watch] : watched_) {
        if (is_overdue(watch, now)) all.push_back({subject, now - *watch.asked, watch.round_trip});
    }
    return all;
}

bool Heartbeats::has_died_with_most(const NodeId& subject) const {
    if (!is_outage_) return false;
    const auto found = find(subject);
    return found != watched_.end() && found->second.refused;
}

bool Heartbeats::is_accused_by_me(const NodeId& subject) const {
    const auto found = find(subject);
    return found != watched_.end() && (found->second.reported || found->second.refused);
}

bool Heartbeats::is_silent(const NodeId& subject, JudgeTime now, Duration span) const {
    const auto found = find(subject);
    if (found == watched_.end()) return false;
    const Watch& watch = found->second;
    return watch.reported || (watch.asked && now - *watch.asked >= span);
}

bool Heartbeats::misses_anybody(JudgeTime now, Duration span) const {
    return std::ranges::any_of(watched_,
                               [&](const auto& each) { return is_silent(each.first, now, span); });
}

bool Heartbeats::accuses_anybody() const {
    return std::ranges::any_of(
        watched_, [](const auto& each) { return each.second.reported || each.second.refused; });
}

bool Heartbeats::heard_within(const NodeId& subject, JudgeTime now, Duration span) const {
    const auto found = find(subject);
    if (found == watched_.end() || is_accused_by_me(subject)) return false;
    return found->second.has_path || now - found->second.heard <= span;
}

Duration Heartbeats::ack_timeout(const NodeId& subject) const {
    const auto found = find(subject);
    return found == watched_.end() ? limits::ack_timeout_min : ack_of(found->second);
}

std::uint32_t Heartbeats::sequence_of(const NodeId& subject) const {
    const auto found = find(subject);
    return found == watched_.end() ? 0 : found->second.sequence;
}

Heartbeats::RoundTrip Heartbeats::round_trip() const {
    std::vector<Duration> typical;
    std::vector<Duration> deviations;
    for (const auto& [subject, watch] : watched_) {
        if (watch.round_trip == Duration::zero()) continue;
        typical.push_back(watch.round_trip);
        deviations.push_back(watch.deviation);
    }
    if (typical.empty()) return {};
    std::ranges::sort(typical);
    std::ranges::sort(deviations);
    return {typical[typical.size() / 2], deviations[deviations.size() / 2]};
}

std::optional<Duration> Heartbeats::round_trip_to(const NodeId& subject) const {
    const auto found = find(subject);
    if (found == watched_.end() || found->second.answered == 0) return std::nullopt;
    if (found->second.late_sample && found->second.round_trip == Duration{}) return std::nullopt;
    return found->second.round_trip;
}

Duration Heartbeats::farthest() const {
    Duration most{};
    for (const auto& [subject, watch] : watched_) most = std::max(most, watch.round_trip);
    return most;
}

Duration Heartbeats::ack_of(const Watch& watch) {
    if (watch.round_trip == Duration::zero()) return limits::heartbeat_period;
    const Duration measured =
        watch.round_trip + std::max<Duration>(4 * watch.deviation, limits::ack_timeout_min);
    return std::clamp<Duration>(measured, limits::ack_timeout_min, limits::heartbeat_period);
}

JudgeTime Heartbeats::overdue_at(const Watch& watch) {
    const JudgeTime answered_by = *watch.asked + ack_of(watch);
    if (watch.was_linked) return answered_by;
    // Never linked: first the dial may take its time.
    return std::max(answered_by, watch.since + limits::dial_timeout + limits::heartbeat_period);
}

bool Heartbeats::is_overdue(const Watch& watch, JudgeTime now) const {
    return watch.asked && !watch.refused && now >= overdue_at(watch);
}

std::size_t Heartbeats::unheard_since(JudgeTime time) const {
    const auto unheard = [&](const auto& each) {
        return !each.second.refused && !each.second.has_path && each.second.heard < time;
    };
    return static_cast<std::size_t>(std::ranges::count_if(watched_, unheard));
}

bool Heartbeats::most_silent(std::size_t silent) const {
    return watched_.size() >= 3 && 3 * silent > 2 * watched_.size();
}

// A subject heard within the period needs no ping, early or not; who beats needs none before his
// next beat, once the way to him is known.
JudgeTime Heartbeats::due_for_ping(const Watch& watch) {
    const JudgeTime rested = std::max(watch.heard, watch.pinged) + limits::heartbeat_period;
    if (!watch.promised || watch.round_trip == Duration::zero()) return rested;
    const JudgeTime missed = std::max(rested, *watch.promised + beat_lateness);
    if (watch.has_path) return missed;  // the map measures the round trip
    // After a move to a much longer link, rare samples would take minutes to correct the estimate.
    const bool is_unsettled = watch.deviation > std::max(deviation_usual, watch.round_trip / 2);
    return std::min(missed, watch.pinged + (is_unsettled ? measured_again : measured_every));
}

JudgeTime Heartbeats::routine_at(Duration early) const {
    JudgeTime first = JudgeTime::max();
    for (const auto& [subject, watch] : watched_) first = std::min(first, due_for_ping(watch));
    return std::max(routine_ - early, first);
}

void Heartbeats::ping(const NodeId& subject, Watch& watch, JudgeTime now, Due& due) {
    watch.pinged = now;
    watch.promised.reset();
    watch.sequence = ++sequence_;
    watch.wants_ping = false;
    if (!watch.asked && !watch.has_path) watch.asked = now;
    if (watch.timed == 0) {
        watch.timed = watch.sequence;
        watch.timed_at = now;
    }
    due.pings.push_back(subject);
}

// One subject is overdue: whether the others still answer decides who of us is cut off.
void Heartbeats::doubt_all(JudgeTime since) {
    for (auto& [subject, watch] : watched_) {
        if (watch.has_path || watch.refused) continue;
        if (watch.heard < since && !watch.asked) watch.wants_ping = true;
    }
}

void Heartbeats::find_silent(JudgeTime now, Due& due) {
    for (auto& [subject, watch] : watched_) {
        if (watch.reported || !is_overdue(watch, now)) continue;
        if (!may_accuse(watch, now)) {
            doubt_all(*watch.asked);
            continue;
        }
        watch.reported = true;
        watch.owes_answer = false;
        ++changes_;
        due.silent.push_back(subject);
    }
}

bool Heartbeats::may_accuse(const Watch& watch, JudgeTime now) const {
    if (isolated_) return may_publish(now);  // I3
    return !most_silent(unheard_since(*watch.asked));
}

void Heartbeats::update_isolation(JudgeTime now) {
    if (most_silent(silent_count(now))) {
        if (isolated_) return;
        isolated_ = now;
        ++changes_;
        return;
    }
    if (!isolated_) return;
    isolated_.reset();
    ++changes_;
    // Reachable again: whoever has not answered yet is asked anew before he is judged.
    for (auto& [subject, watch] : watched_) {
        if (!watch.asked || watch.reported) continue;
        watch.asked.reset();
        watch.wants_ping = true;
    }
}

// Each death brings a new subject, which does not end the outage until it accepts a connection.
void Heartbeats::update_outage(JudgeTime now) {
    const auto is_down = [&](const auto& each) {
        return each.second.refused || (is_outage_ && !each.second.was_linked);
    };
    if (2 * std::ranges::count_if(watched_, is_down) < std::ssize(watched_) + 1) {
        most_refuse_.reset();
    } else if (!most_refuse_) {
        most_refuse_ = now;
    }
    const bool is_outage = most_refuse_ && now - *most_refuse_ >= limits::suspicion_max;
    if (std::exchange(is_outage_, is_outage) != is_outage) ++changes_;
}

void Heartbeats::ping_routinely(JudgeTime now, Due& due) {
    if (watched_.empty() || now < routine_at(ping_head_start)) return;
    const auto due_at = [](const auto& each) { return due_for_ping(each.second); };
    // Of those that are due for equally long the lower id, as the row is in that order.
    const auto first = std::ranges::min_element(watched_, {}, due_at);
    ping(first->first, first->second, now, due);
    routine_ = std::max(routine_, now) + limits::heartbeat_period;  // I1
}

}  // namespace starling::gossip
