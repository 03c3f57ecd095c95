#include "node/routes/pathfinder.hpp"

#include "base/limits.hpp"

#include <algorithm>

namespace starling::node::routes {
namespace {

using namespace std::chrono_literals;

constexpr Duration silence_tolerated = 500ms;  // beyond the round trips of a ping or a dial
constexpr Duration refusal_outlived = 1s;
constexpr Duration sighting_holds = 1s;
constexpr Duration greeting_holds = 2500ms;
constexpr Duration drain_time = 1s;
constexpr Duration pathless_max = 10s;  // as long as a cut connection lasts
constexpr Duration probe_pause_max = 2s;
constexpr Duration pause_outlived = 3s;  // a paused member is dead by then (I3)
constexpr Duration grace_min = 750ms;
constexpr Duration quorum_missed = 2s;
constexpr Duration detour_lasting = 5s;  // its first trial has failed by then
constexpr Duration review_period = 1s;   // while anything is routed, or in trouble
constexpr std::size_t forwarders_asked = 8;

}  // namespace

// ---------------------------------------------------------------- paths

std::optional<Way> Pathfinder::mapped_way(const NodeId& peer) const {
    const HopMap* map = parts_.hops.map();
    if (map == nullptr || map->distance(peer.prefix()) < 2) return std::nullopt;
    return Way{map->path_to(peer.prefix()), map->reached().at(peer.prefix()).round_trip};
}

std::optional<Way> Pathfinder::known_way(const NodeId& peer, BootTime now) const {
    if (auto way = mapped_way(peer)) return way;
    const auto seen = seen_.find(peer);
    if (seen == seen_.end() || now - seen->second.at > sighting_holds) return std::nullopt;
    return seen->second.way;
}

bool Pathfinder::has_path_to(const NodeId& peer, BootTime now) const {
    const auto greeted = greeted_.find(peer);
    if (greeted != greeted_.end() && now - greeted->second < greeting_holds) return false;
    return known_way(peer, now).has_value();
}

// ---------------------------------------------------------------- input

bool Pathfinder::on_link(const LinkChanged& changed, BootTime now) {
    const NodeId& peer = changed.peer;
    const OutletView view = parts_.links.view(peer);
    const Tunnels::Outflow* outflow = parts_.tunnels.outflow(peer);
    const auto member = view.is_routed ? parts_.host.member_with(peer.prefix()) : std::nullopt;
    if (!member) {
        parts_.tunnels.close(peer);
    } else if (outflow == nullptr || outflow->link != view.link) {
        parts_.tunnels.open(*member, view.link, known_way(peer, now).value_or(Way{}));
    }
    trials_.erase(peer);
    silences_.erase(peer);
    if (changed.change != LinkChange::lost) greeted_.erase(peer);
    if (changed.change == LinkChange::up) failures_.erase(peer);
    if (changed.change == LinkChange::up || changed.change == LinkChange::lost) return true;
    if (const auto known = parts_.host.member_with(peer.prefix())) {
        Failure& failure = failures_[peer];
        if (failure.boot != known->boot || failure.how != changed.change) {
            failure = {known->boot, now, changed.change};
        }
    }
    if (changed.change != LinkChange::refused) return true;
    parts_.hops.on_refused(peer, now);
    seen_.erase(peer);
    const HopMap* map = parts_.hops.map();
    if (map == nullptr) return !view.is_routed;
    if (map->distance(peer.prefix()) > 0) return false;
    ending_.insert(peer);
    return true;
}

void Pathfinder::on_greeted(const NodeId& peer, BootTime now) {
    if (!parts_.links.is_direct(peer)) greeted_.insert_or_assign(peer, now);
}

void Pathfinder::forget(const NodeId& peer) {
    troubles_.erase(peer);
    trials_.erase(peer);
    failures_.erase(peer);
}

void Pathfinder::on_sighting(Sighting sighting, Moment moment, Effects& out) {
    const BootTime now = moment.boot_time;
    if (sighting.dialled != Dialled::unsaid) {
        on_greeted(sighting.peer, now);
        if (sighting.dialled != Dialled::trial) return;
        if (!parts_.links.is_direct(sighting.peer)) {
            return parts_.links.seek(sighting.peer, {}, moment, out);
        }
        return parts_.tunnels.tell(sighting.path, Dialled::direct, moment, out);
    }
    if (!sighting.probed) {
        seen_.insert_or_assign(sighting.peer,
                               Seen{{std::move(sighting.path), 2 * parts_.host.farthest()}, now});
        return;
    }
    const auto found = troubles_.find(sighting.peer);
    if (found == troubles_.end() || found->second.answered) return;
    if (*sighting.probed < found->second.since || *sighting.probed > now) return;
    // A stall can hold a probe for many seconds, and all timers of the link would follow that time.
    const Duration took = std::min(now - *sighting.probed, probe_pause_max + probe_patience());
    found->second.answered = Way{std::move(sighting.path), took};
}

bool Pathfinder::on_conditions(const RouterTick& tick, BootTime now) {
    if (!began_) began_ = now;
    const bool has_changed = tick.has_quorum == without_quorum_.has_value();
    if (has_changed) without_quorum_ = tick.has_quorum ? std::nullopt : std::optional(now);
    const std::size_t known = silences_.size();
    for (const auto& [subject, waited, round_trip] : tick.overdue) {
        silences_.try_emplace(subject, Silence{now - waited, round_trip});
    }
    return has_changed || silences_.size() != known;
}

// ---------------------------------------------------------------- links

bool Pathfinder::has_come(std::optional<BootTime> time, BootTime now) {
    if (time && now < *time) due_ = earlier(due_, time);
    return time && now >= *time;
}

std::optional<BootTime> Pathfinder::review(Moment now, Effects& out) {
    const BootTime time = now.boot_time;
    due_.reset();
    std::erase_if(seen_, [&](const auto& each) { return time - each.second.at > sighting_holds; });
    std::erase_if(greeted_, [&](const auto& each) { return time - each.second >= greeting_holds; });
    std::erase_if(silences_, [&](const auto& each) {
        const HopMap* map = parts_.hops.map();
        if (map != nullptr && map->distance(each.first.prefix()) > 0) return true;
        const auto member = parts_.host.member_with(each.first.prefix());
        return !member || !member->is_alive;
    });
    review_refusals(now, out);
    for (auto& [peer, trouble] : troubles_) trouble.is_current = false;
    for (const NodeId& peer : std::vector(parts_.links.peers())) {
        const OutletView view = parts_.links.view(peer);
        bool is_troubled = false;
        if (view.is_direct()) {
            is_troubled = review_direct(peer, view, now, out);
        } else if (const auto member = parts_.host.member_with(peer.prefix())) {
            is_troubled = view.is_routed ? review_routed(*member, view, now, out)
                                         : review_unlinked(*member, view, now, out);
        }
        if (is_troubled) on_trouble(peer, now, out);
    }
    end_troubles(now, out);
    if (needs_map(time)) parts_.hops.need(time, out);
    review_grace(time);
    const bool is_calm = troubles_.empty() && parts_.tunnels.outflows().empty();
    if (!is_calm || parts_.hops.map() != nullptr) due_ = earlier(due_, time + review_period);
    return due_;
}

// The first dial measures the round trip too, before heartbeats have done so.
std::optional<BootTime> Pathfinder::response_due(const NodeId& peer, const OutletView& view) const {
    const auto found = silences_.find(peer);
    if (found == silences_.end() || !view.is_up) return std::nullopt;
    const auto [since, measured] = found->second;
    const Duration trip = measured > Duration{} ? measured : view.handshake / 4;
    // The peer may have to dial before it can respond over a new link.
    return std::max(since, view.since + view.handshake) + trip;
}

bool Pathfinder::is_silent(const NodeId& peer, const OutletView& view, BootTime now) {
    const auto due = response_due(peer, view);
    return due && has_come(*due + silence_tolerated + parts_.stalls.allowance(peer), now);
}

// On a long link, the detector calls every ping overdue before its response can have come.
std::size_t Pathfinder::count_missed(BootTime now) {
    return static_cast<std::size_t>(std::ranges::count_if(silences_, [&](const auto& each) {
        const auto due = response_due(each.first, parts_.links.view(each.first));
        return due ? has_come(*due + limits::ack_timeout_min, now) : troubles_.contains(each.first);
    }));
}

// These three return whether the link is in trouble.
bool Pathfinder::review_direct(const NodeId& peer, const OutletView& view, Moment now,
                               Effects& out) {
    if (const HopMap* map = parts_.hops.map()) {
        return map->distance(peer.prefix()) != 1 &&
               has_come(parts_.hops.expected_by(peer), now.boot_time);
    }
    // The peer may have said so before this connection was made.
    const auto seen = seen_.find(peer);
    if (seen != seen_.end() && seen->second.at - view.since > sighting_holds + view.handshake) {
        take_way(peer, seen->second.way, now, out);
        return false;
    }
    return is_silent(peer, view, now.boot_time);
}

bool Pathfinder::review_routed(const RouterHost::Known& peer, const OutletView& view, Moment now,
                               Effects& out) {
    Tunnels& tunnels = parts_.tunnels;
    const Tunnels::Outflow* outflow = tunnels.outflow(peer.id);
    if (outflow == nullptr || outflow->link != view.link) return false;  // it is about to open
    const bool has_restarted = outflow->boot != parts_.seals.boot_of(peer);
    if (view.has_trial_connected && (has_restarted || is_trial_over(peer.id, view, now, out))) {
        tunnels.drain(peer.id, now.boot_time);
        const BootTime by = *outflow->draining_since + drain_time + 2 * outflow->way.round_trip;
        const bool is_over = outflow->bytes() == 0 || outflow->is_stalled() || has_restarted;
        if (is_over || has_come(by, now.boot_time)) parts_.links.go_direct(peer.id, now, out);
        return false;
    }
    if (has_restarted) {
        parts_.links.end_routed(peer.id, now, out);
        return false;
    }
    const bool is_unheard = is_silent(peer.id, view, now.boot_time);
    tunnels.set_missing(peer.id, is_unheard);
    const Path& path = outflow->way.path;
    if (auto way = mapped_way(peer.id)) {
        const bool stays = path.size() <= way->path.size() && parts_.hops.map()->has(path);
        if (!stays) take_way(peer.id, std::move(*way), now, out);
        return false;
    }
    const auto first = path.empty() ? std::nullopt : parts_.host.member_with(path[1]);
    return !first || !parts_.links.is_direct(first->id) || outflow->is_stalled() || is_unheard;
}

// I4. Returns whether the trial should replace the routed link.
bool Pathfinder::is_trial_over(const NodeId& peer, const OutletView& view, Moment now,
                               Effects& out) {
    const Tunnels::Outflow& outflow = *parts_.tunnels.outflow(peer);
    const bool has_path =
        parts_.hops.map() != nullptr ? mapped_way(peer).has_value() : !troubles_.contains(peer);
    if (outflow.draining_since || !has_path || outflow.way.path.empty()) return true;
    const auto [trial, is_new] = trials_.try_emplace(peer, now.boot_time);
    if (is_new) parts_.tunnels.tell(outflow.way.path, Dialled::trial, now, out);
    if (greeted_.contains(peer)) return true;
    const Duration patience = limits::dial_timeout + view.handshake + 2 * outflow.way.round_trip;
    if (has_come(trial->second + patience, now.boot_time)) {
        trials_.erase(trial);
        parts_.links.drop_trial(peer, out);
    }
    return false;
}

bool Pathfinder::review_unlinked(const RouterHost::Known& peer, const OutletView& view, Moment now,
                                 Effects& out) {
    if (!view.is_wanted) return false;  // I2
    const BootTime time = now.boot_time;
    if (has_path_to(peer.id, time)) {
        take_way(peer.id, *known_way(peer.id, time), now, out);
        return false;
    }
    if (!peer.is_alive) return false;
    const BootTime allowed = parts_.stalls.allowed_until(peer.id, view.since);
    BootTime since = view.since;
    if (const auto found = failures_.find(peer.id); found != failures_.end()) {
        Failure& failure = found->second;
        if (failure.boot != peer.boot) failure = {peer.boot, time};
        if (failure.how == LinkChange::refused) {
            return has_come(failure.since + refusal_outlived + 2 * parts_.host.farthest(), time);
        }
        if (failure.how) return failure.how == LinkChange::failed && has_come(allowed, time);
        since = std::max(since, failure.since);
    }
    if (parts_.links.direct().empty()) return false;
    // Just after its start, the node knows only the round trips of its nearest peers.
    const BootTime slow_at = since + silence_tolerated + 5 * usual_round_trip();
    return has_come(std::max({slow_at, allowed, *began_ + limits::dial_timeout}), time);
}

void Pathfinder::on_trouble(const NodeId& peer, Moment now, Effects& out) {
    const BootTime time = now.boot_time;
    Trouble& trouble = troubles_.try_emplace(peer, Trouble{time, time}).first->second;
    if (trouble.answered) {
        take_way(peer, *trouble.answered, now, out);  // I1
        silences_.erase(peer);
        const BootTime next = time + review_period + trouble.answered->round_trip;
        trouble = {next, next};
    }
    trouble.is_current = true;
    trouble.noticed = time;
    if (time - trouble.since >= pathless_max + probe_patience()) {
        parts_.links.end_routed(peer, now, out);
    }
    if (time >= trouble.probe_at) {
        const bool can_probe = parts_.hops.map() == nullptr || known_way(peer, time);
        if (!can_probe) return;
        probe(peer, now, out);
        const Duration first = probe_patience();
        trouble.probe_at =
            time + doubled(first, trouble.probes++, std::max(first, probe_pause_max));
    }
    due_ = earlier(due_, trouble.probe_at);
}

// Links drops a peer that it does not keep soon after a failed dial, but the cores will try again.
void Pathfinder::end_troubles(Moment now, Effects& out) {
    for (auto each = troubles_.begin(); each != troubles_.end();) {
        const auto& [peer, trouble] = *each;
        const bool is_awaited = !parts_.links.is_up(peer) && now.boot_time - trouble.noticed <
                                                                 probe_pause_max + probe_patience();
        if (is_awaited && trouble.answered) take_way(peer, *trouble.answered, now, out);
        const bool stays = trouble.is_current || (is_awaited && !trouble.answered);
        each = stays ? std::next(each) : troubles_.erase(each);
    }
}

void Pathfinder::probe(const NodeId& peer, Moment now, Effects& out) {
    if (const auto way = known_way(peer, now.boot_time)) parts_.tunnels.probe(way->path, now, out);
    if (parts_.hops.map() != nullptr) return;
    std::vector<NodeId> forwarders = parts_.links.direct();
    std::erase_if(forwarders,
                  [&](const NodeId& each) { return each == peer || troubles_.contains(each); });
    rng_.shuffle(std::span(forwarders));
    forwarders.resize(std::min(forwarders.size(), forwarders_asked));
    for (const NodeId& each : forwarders) {
        parts_.tunnels.probe({self_.prefix(), each.prefix(), peer.prefix()}, now, out);
    }
}

void Pathfinder::take_way(const NodeId& peer, Way way, Moment now, Effects& out) {
    out.trace(Event::link_routed, peer.prefix(), way.path[1], way.path.size() - 1);
    if (parts_.links.is_routed(peer)) {
        return parts_.tunnels.set_way(peer, std::move(way), now.boot_time);
    }
    seen_.insert_or_assign(peer, Seen{std::move(way), now.boot_time});  // for on_link()
    parts_.links.go_around(peer, now, out);
}

// A refusal means that a process is gone only if no member hears it any more.
void Pathfinder::review_refusals(Moment now, Effects& out) {
    if (const HopMap* map = parts_.hops.map()) {
        for (const auto& [node, reach] : map->reached()) {
            const auto entry = map->entries().find(node);
            if (entry == map->entries().end()) continue;
            for (const ReportedRefusal& each : entry->second.report.refusals) {
                const auto member = parts_.host.member_with(each.peer);
                if (!member || !member->is_alive || map->reached().contains(each.peer)) continue;
                if (parts_.seals.boot_of(*member) != each.boot) continue;
                if (parts_.links.is_direct(member->id)) continue;  // its own end is the proof
                refused_.push_back(member->id);
                ending_.insert(member->id);
            }
        }
    }
    for (const NodeId& peer : std::exchange(ending_, {})) {
        seen_.erase(peer);
        parts_.links.end_routed(peer, now, out);
    }
}

// ---------------------------------------------------------------- the map

Duration Pathfinder::usual_round_trip() const {
    Duration longest = parts_.host.farthest();
    if (longest > Duration{}) return longest;
    for (const NodeId& peer : parts_.links.direct()) {
        longest = std::max(longest, parts_.links.view(peer).handshake / 4);
    }
    return longest;
}

// Twice the round trip of a detour. A later response, after a forwarder's dial, still counts.
Duration Pathfinder::probe_patience() const {
    return 250ms + 4 * usual_round_trip();
}

// After a sudden cut, refutations take longer than the detector waits, until the map vouches. One
// silent member is no sign of such a cut, and is declared dead as quickly as ever.
void Pathfinder::review_grace(BootTime now) {
    const std::size_t members = parts_.host.belonging_count();
    const Duration grace =
        grace_ > Duration{} ? grace_
                            : std::min(grace_min + 20 * usual_round_trip(), limits::suspicion_max);
    const bool seeks = parts_.hops.is_running()
                           ? !has_come(parts_.hops.began() + grace + limits::pause_tolerance, now)
                           : count_missed(now) >= 2 && members <= map_members_max;
    grace_ = seeks ? grace : Duration{};
}

bool Pathfinder::needs_map(BootTime now) {
    std::size_t indirect = 0;
    for (const auto& [peer, outflow] : parts_.tunnels.outflows()) {
        if (now - parts_.links.view(peer).since < detour_lasting) continue;
        if (outflow.way.path.size() > 3) return true;
        indirect += troubles_.contains(peer) ? 0U : 1U;
    }
    for (const auto& [peer, trouble] : troubles_) {
        const auto member = parts_.host.member_with(peer.prefix());
        if (!member || !member->is_alive) continue;
        const BootTime failed_at = trouble.since + probe_patience();
        if (!has_come(failed_at, now)) continue;
        if (has_come(failed_at + pause_outlived, now)) return true;
        ++indirect;
    }
    if (indirect >= 2) return true;
    // Voters that refuse connections are gone, and no path would help.
    const auto is_unanswered = [](const auto& each) {
        return each.second.how == LinkChange::failed;
    };
    if (!without_quorum_) return false;
    if (count_missed(now) == 0 && std::ranges::none_of(failures_, is_unanswered)) return false;
    due_ = earlier(due_, now + review_period);
    BootTime needed_at = *without_quorum_ + quorum_missed;
    for (const NodeId& peer : parts_.links.peers()) {
        needed_at = std::max(needed_at, parts_.stalls.allowed_until(peer, *without_quorum_));
    }
    return has_come(needed_at, now);
}

}  // namespace starling::node::routes
