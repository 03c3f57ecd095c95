// Who reaches this node.  A link carries frames one way: whoever takes a connection of this node
// has to dial it, too, before it can say anything.
#include "base/limits.hpp"
#include "gossip/gossip.hpp"

#include <algorithm>

namespace starling::gossip {
namespace {

// Whoever can dial this node greets it sooner.
constexpr Duration greeted_within = limits::dial_timeout + limits::pause_tolerance;
// Neighbours say something more often, and a link of a cut network has ended by then.
constexpr Duration silence_max = std::chrono::seconds{15};

bool has_reached(const Peer& peer) {
    return peer.reached != BootTime{};
}

}  // namespace

void Gossip::on_refused_frame(const NodeId& peer, Moment now) {
    if (Peer* entry = peers_.find(peer)) on_reached(*entry, now.boot_time);
}

void Gossip::on_reached(Peer& peer, BootTime now) {
    peer.reached = now;
    reaches_changed_ += unreached_ ? 1U : 0U;
    unreached_ = false;
}

bool Gossip::may_answer(const NodeId& id) const {
    if (id == self_) return true;
    if (unreached_ || !is_present(id) || detector_.is_suspect(id)) return false;
    // A member without a claim is never declared dead, so it counts only while it is expected.
    if (!expected_until_ && members_.state(id) == MemberState::introduced) return false;
    if (heartbeats_.watches(id)) {
        return !heartbeats_.is_silent(id, judge_.now(), limits::pause_tolerance);
    }
    // Of others this node knows that they are silent when all are whom it watches.
    const std::vector<NodeId> watched = ids_of(subjects_);
    const bool hears_nobody =
        !watched.empty() && std::ranges::all_of(watched, [&](const NodeId& each) {
            return heartbeats_.is_silent(each, judge_.now(), limits::pause_tolerance);
        });
    if (!hears_nobody && !heartbeats_.is_isolated()) return true;
    BootTime since = isolated_since_;
    if (!heartbeats_.is_isolated()) {
        for (const NodeId& each : watched) {
            const Peer* last = peers_.find(each);
            if (last != nullptr) since = std::max(since, last->heard + limits::pause_tolerance);
        }
    }
    const Peer* peer = peers_.find(id);
    return peer != nullptr && peer->heard >= since;
}

bool Gossip::hears(const NodeId& id) const {
    return may_answer(id) && (id == self_ || rings_.is_full_mesh() || observes(id));
}

// A full mesh needs no such exception, because every node there can judge alone.
bool Gossip::is_stranded(BootTime now) const {
    if (rings_.is_full_mesh() || !heartbeats_.accuses_anybody() || awaits_greeting()) return false;
    if (now - started_ < limits::suspicion_max + limits::alone_after) return false;
    return std::ranges::all_of(ids_of(subjects_), [&](const NodeId& id) {
        return heartbeats_.is_accused_by_me(id) || has_greeted(id);
    });
}

bool Gossip::misses_anybody() const {
    return unreached_ || heartbeats_.is_isolated() ||
           heartbeats_.misses_anybody(judge_.now(), limits::pause_tolerance);
}

void Gossip::look_for_ways_here(BootTime now, Effects& out) {
    const auto& links = peers_.links();
    const auto is_silent = [&](const NodeId& id) {
        const Peer& peer = *peers_.find(id);
        return now - std::max(peer.reached, peer.up_since) >= silence_max;
    };
    // Their responses may go to a newer process with this node's key, which a HELLO reveals.
    if (!links.empty() && std::ranges::all_of(links, is_silent)) out.send_all(links, hello());
    const auto lacks_way = [&](const NodeId& id) {
        const Peer& peer = *peers_.find(id);
        if (!has_reached(peer)) return now - peer.up_since >= greeted_within;
        // A single one that spoke before may hang as well.
        return links.size() > 1 && is_silent(id);
    };
    if (unreached_ || links.empty() || !std::ranges::all_of(links, lacks_way)) return;
    unreached_ = true;
    ++reaches_changed_;
    out.trace(Event::unreached, links.size());
}

// Somebody is there who did not say anything yet, or cannot.
bool Gossip::awaits_greeting() const {
    return unreached_ || std::ranges::any_of(peers_.links(), [&](const NodeId& id) {
               return !has_reached(*peers_.find(id));
           });
}

}  // namespace starling::gossip
