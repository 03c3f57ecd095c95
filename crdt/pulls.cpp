#include "crdt/pulls.hpp"

#include "base/buggify.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"

#include <algorithm>

namespace starling::crdt {
namespace {

constexpr Duration pull_patience_max = 3 * limits::pull_timeout;
// A peer repeats its notice twice a second while its link moves.
constexpr Duration backlog_believed_for = std::chrono::milliseconds{1500};

}  // namespace

void Pulls::want(const Origin& origin, std::uint64_t to, const NodeId& holder) {
    if (goals_.size() >= limits::origins && !goals_.contains(origin)) return;  // I3
    const auto [place, added] = goals_.try_emplace(origin);
    Goal& goal = place->second;
    if (added) {
        goal.feeder = origin.node;
        wait(origin, goal);
    }
    if (to < goal.to) return;
    goal.to = to;
    goal.holder = holder;
}

void Pulls::moved(const Origin& origin, std::uint64_t counter, Freshness by) {
    const auto goal = goals_.find(origin);
    if (goal == goals_.end()) return;
    if (counter >= goal->second.to) {
        erase(goal);
    } else if (by != Freshness::stored && asked_.contains(origin)) {
        goal->second.has_moved = true;  // I5
    } else if (goal->second.expires) {
        STARLING_PROBE(pull_asked_on);
        end_asking(origin, goal->second);
        wait(origin, goal->second);
    }
}

void Pulls::on_response(const NodeId& from, const Origin& origin, std::size_t bytes, BootTime now) {
    if (!asked_.contains(origin)) return;
    Goal& goal = goals_.at(origin);
    if (goal.asked != from) return;
    Peer& peer = peers_[from];
    const Duration took = now - goal.asked_at;
    peer.budget.on_response(bytes, took);
    peer.patience = std::clamp(2 * took, limits::pull_timeout, pull_patience_max);
    if (!goal.has_moved) return;
    end_asking(origin, goal);
    wait(origin, goal);
}

void Pulls::on_live(const NodeId& from, const Origin& origin, bool follows_gap) {
    const auto goal = goals_.find(origin);
    if (goal == goals_.end()) return;
    std::optional<NodeId>& feeder = goal->second.feeder;
    if (!follows_gap) {
        feeder = from;
    } else if (feeder == from) {
        feeder.reset();
    }
}

void Pulls::on_backlog(const NodeId& from, BootTime now) {
    Peer& peer = peers_[from];
    peer.backlog_until = now + backlog_believed_for;
    for (const Origin& origin : asked_) {
        Goal& goal = goals_.at(origin);
        if (goal.asked == from && now < goal.asked_at + limits::backlog_awaited)
            goal.expires = now + peer.patience;
    }
}

// A peer names what it holds behind its own live batches, so it is always safe to ask that peer.
std::optional<BootTime> Pulls::fed_until(const Goal& goal, BootTime now) const {
    if (!goal.feeder || goal.feeder == goal.holder) return std::nullopt;
    const auto peer = peers_.find(*goal.feeder);
    if (peer == peers_.end() || peer->second.backlog_until <= now) return std::nullopt;
    return peer->second.backlog_until;
}

void Pulls::parked(const Origin& origin) {
    if (!asked_.contains(origin)) return;
    Goal& goal = goals_.at(origin);
    const auto expires = goal.expires;
    end_asking(origin, goal);
    resting_.insert(origin);
    goal.expires = expires;
}

void Pulls::forget(const Origin& origin) {
    const auto goal = goals_.find(origin);
    if (goal != goals_.end()) erase(goal);
}

void Pulls::forget_peer(const NodeId& peer) {
    peers_.erase(peer);
    for (auto goal = goals_.begin(); goal != goals_.end();) {
        const bool asked = goal->second.expires && goal->second.asked == peer;
        if (goal->second.holder == peer) STARLING_PROBE(holder_lost);
        goal = asked || goal->second.holder == peer ? erase(goal) : std::next(goal);
    }
}

void Pulls::ask(const Origins& origins, Moment now, Effects& out) {
    held_until_.reset();
    for (auto next = idle_.begin(); next != idle_.end() && asked_.size() < limits::pulls;) {
        const Origin origin = next->second;
        Goal& goal = goals_.at(origin);
        if (origins.is_retired(origin)) {
            next = idle_.erase(next);
            goals_.erase(origin);
            continue;
        }
        if (const auto until = fed_until(goal, now.boot_time)) {  // I5
            held_until_ = earlier(held_until_, until);
            ++next;
            continue;
        }
        std::size_t& asked = asked_of_[goal.holder];
        if (asked >= limits::pulls_per_peer) {
            STARLING_PROBE(pull_peer_busy);
            ++next;
            continue;
        }
        next = idle_.erase(next);
        const std::uint64_t from = origins.counter_of(origin) + STARLING_MUTANT(34, 1, 2);
        asked_.insert(origin);
        ++asked;
        goal.asked = goal.holder;
        goal.asked_at = now.boot_time;
        goal.has_moved = false;
        const Peer& peer = peers_[goal.asked];
        goal.expires =
            now.boot_time +
            (STARLING_BUGGIFY(pull_expires_early) ? limits::pull_timeout / 16 : peer.patience);
        out.send(goal.asked, Want{{{origin, from, goal.to}}, false, peer.budget.bytes()});
        out.trace(Event::range_wanted, origin.node.prefix(), from, goal.to);
    }
}

void Pulls::on_tick(Moment now) {
    if (held_until_ <= now.boot_time) held_until_.reset();
    for (auto* pending : {&asked_, &resting_}) {
        for (auto next = pending->begin(); next != pending->end();) {
            const auto goal = goals_.find(*next++);
            if (!STARLING_MUTANT(35, now.boot_time >= *goal->second.expires, false)) continue;
            if (pending == &asked_) {
                Duration& patience = peers_[goal->second.asked].patience;
                const Duration waited = now.boot_time - goal->second.asked_at;
                patience = std::clamp(2 * waited, patience, pull_patience_max);
            }
            erase(goal);
        }
    }
}

std::optional<BootTime> Pulls::next_deadline() const {
    std::optional<BootTime> deadline = held_until_;
    for (const auto* pending : {&asked_, &resting_}) {
        for (const Origin& origin : *pending) {
            deadline = earlier(deadline, goals_.at(origin).expires);
        }
    }
    return deadline;
}

void Pulls::wait(const Origin& origin, Goal& goal) {
    goal.turn = ++turns_;
    idle_.emplace(goal.turn, origin);
}

void Pulls::end_asking(const Origin& origin, Goal& goal) {
    goal.expires.reset();
    if (resting_.erase(origin) > 0) return;
    asked_.erase(origin);
    const auto asked = asked_of_.find(goal.asked);
    if (--asked->second == 0) asked_of_.erase(asked);
}

Pulls::Goals::iterator Pulls::erase(Goals::iterator goal) {
    if (goal->second.expires) {
        end_asking(goal->first, goal->second);
    } else {
        idle_.erase(goal->second.turn);
    }
    return goals_.erase(goal);
}

void Pulls::check(Invariants& found) const {
    for (const auto& [origin, goal] : goals_) {
        const auto idle = idle_.find(goal.turn);
        found.require(goal.expires ? asked_.contains(origin) != resting_.contains(origin)
                                   : idle != idle_.end() && idle->second == origin,
                      "Store: a missing range is queued, or has been requested with a deadline");
    }
    found.require(idle_.size() + asked_.size() + resting_.size() == goals_.size(),
                  "Store: each missing range is in one stage");
    std::size_t asked = 0;
    for (const auto& [peer, count] : asked_of_) asked += count;
    found.require(asked == asked_.size(), "Store: each request for a range counts for one peer");
}

}  // namespace starling::crdt
