// The overlay: who observes and neighbours this node, and which of its links news take.
#include "gossip/gossip.hpp"

#include <algorithm>
#include <iterator>

namespace starling::gossip {
namespace {

constexpr Duration bridge_kept = std::chrono::seconds{5};
constexpr std::uint32_t flood_rings = 3;

}  // namespace

bool Gossip::is_away(const Members::Record& record, BootTime now) const {
    return record.is_away() && now - record.since() < limits::away_time;
}

// At a first start everybody whom the mesh file names may start, too: who takes them for present
// links to those who stay its neighbours, not to neighbours of a moment.
bool Gossip::is_on_rings(const Members::Record& record, BootTime now) const {
    if (record.state() == MemberState::introduced) return expected_until_.has_value();
    return record.state() == MemberState::alive && !is_away(record, now);
}

void Gossip::make_rings(BootTime now) {
    members_.for_each([&](const NodeId& id, const Members::Record& record) {
        if (is_on_rings(record, now)) rings_.add(id);
    });
    ring_doubts_.clear();
    on_rings_changed(now);
}

void Gossip::stop_expecting(BootTime now) {
    if (!expected_until_ || now < *expected_until_) return;
    expected_until_.reset();
    members_.for_each([&](const NodeId& id, const Members::Record& record) {
        if (record.state() != MemberState::introduced) return;
        doubt_ring(id);
        ++reaches_changed_;  // see may_answer()
    });
}

void Gossip::rebuild_rings(Moment now) {
    stop_expecting(now.boot_time);
    bool changed = false;
    for (const NodeIndex number : std::exchange(ring_doubts_, {})) {
        const NodeId& id = commons().directory.id_of(number);
        const auto record = members_.find(id);  // nothing: it was removed
        const bool there = record && is_on_rings(*record, now.boot_time);
        if (there == rings_.contains(id)) continue;
        changed = true;
        if (record && record->state() == MemberState::dead) {
            deaths_settle_ = now.boot_time + partition_noticed;
        }
        there ? rings_.add(id) : rings_.remove(id);
    }
    if (changed) on_rings_changed(now.boot_time);
}

// Who was away may be overdue.
void Gossip::doubt_rings(BootTime now) {
    if (members_.away_count() == 0) return;
    members_.for_each([&](const NodeId& id, const Members::Record& record) {
        if (rings_.contains(id) != is_on_rings(record, now)) doubt_ring(id);
    });
}

void Gossip::doubt_ring(const NodeId& id) {
    ring_doubts_.push_back(commons().directory.number_of(id));
}

void Gossip::on_rings_changed(BootTime now) {
    ++rings_made_;
    const std::uint32_t count = ring_count(rings_.size(), rings_.count());
    if (count != rings_.count()) rings_.recount(count);
    subjects_ = rings_.subjects(self_);
    for (const NodeId& id : heartbeats_.watch(ids_of(subjects_), judge_.at(now))) {
        if (peers_.is_up(id)) heartbeats_.on_link_up(id, judge_.at(now));
    }
    heartbeats_.follow(paths_);
    update_neighbours(now);
}

void Gossip::on_paths(Paths paths) {
    if (paths == paths_) return;
    if (paths.grace != paths_.grace) judged_.reset();
    paths_ = std::move(paths);
    heartbeats_.follow(paths_);
    tell_observers();
}

const std::vector<NodeId>& Gossip::flood_targets() const {
    return paths_.has_map ? paths_.hops : neighbours_;
}

void Gossip::update_neighbours(BootTime now) {
    ++neighbours_made_;
    // Who left goes on answering with the links he has.
    observers_ = rings_.observers(self_);
    tell_observers();
    neighbours_ = leaving_ ? peers_.links() : Rings::neighbours(observers_, subjects_);
    keeps_left_links_ = false;
    if (leaving_ || members_.count(MemberState::left) == 0) return;
    for (const NodeId& id : peers_.links()) {
        const auto record = members_.find(id);
        if (!record || record->state() != MemberState::left) continue;
        if (now - record->ended() >= limits::left_link_kept) continue;
        keeps_left_links_ = true;
        neighbours_.insert(std::ranges::lower_bound(neighbours_, id), id);
    }
}

// Each hears so often that it need not ask.
void Gossip::tell_observers() {
    std::vector<NodeId> linked;
    std::ranges::copy_if(observers_, std::back_inserter(linked),
                         [&](const NodeId& id) { return peers_.is_up(id); });
    beats_.tell(linked);
    for (const NodeId& id : linked) {
        const MappedPath* path = paths_.find(id);
        beats_.set_hops(id, path != nullptr ? path->hops : 1);
    }
}

// ---------------------------------------------------------------- ways of news

void Gossip::send_news(BootTime now, Effects& out) {
    if (outbox_.is_near_due(now)) {
        const std::vector<NodeId>& near = near_links(now);
        outbox_.flush_near(members_, near, storm_links(near), now, out);
        if (!has_newcomers(now)) outbox_.forget_far();
    }
    if (outbox_.is_far_due(now)) outbox_.flush_far(members_, far_links(now), now, out);
}

// With a map, the hops. While most are silent, and without a place on the rings, every link.
const std::vector<NodeId>& Gossip::near_links(BootTime now) {
    if (paths_.has_map && !leaving_) return paths_.hops;
    if (heartbeats_.is_isolated() || leaving_ || neighbours_.empty()) return peers_.links();
    linked_neighbours_.clear();
    add_near_links();
    if (members_.has_ended() && told_dead_ && now - *told_dead_ <= bridge_kept) add_bridges(now);
    return linked_neighbours_;
}

// Each member hears from three of its observers: three copies, and two ways around whom it misses.
// Who accuses somebody, or tells of itself, tells all its neighbours.  While neighbours are not
// linked (this node joins), as many other links take their places, so that news find a way.
void Gossip::add_near_links() {
    // Who is away has no place on the rings.
    std::ranges::set_intersection(neighbours_, peers_.links(),
                                  std::back_inserter(linked_neighbours_));
    const std::size_t missing = neighbours_.size() - linked_neighbours_.size();
    if (4 * missing > neighbours_.size()) {
        add_other_links(missing);
    } else if (!heartbeats_.accuses_anybody() && !outbox_.waits(self_)) {
        std::erase_if(linked_neighbours_,
                      [&](const NodeId& id) { return !heartbeats_.watches(id); });
        if (!outbox_.is_storm()) linked_neighbours_ = few_of(linked_neighbours_);
    }
}

// So many, from all over the range of ids.
void Gossip::add_other_links(std::size_t count) {
    std::vector<NodeId> others;
    std::ranges::set_difference(peers_.links(), linked_neighbours_, std::back_inserter(others));
    const std::size_t step = (others.size() + count - 1) / count;
    for (std::size_t i = 0; i < others.size(); i += step) linked_neighbours_.push_back(others[i]);
    std::ranges::sort(linked_neighbours_);
}

// In a storm claims take few ways even from who tells all.  Whom they miss then learns them when
// tables are compared, in one frame with all that it misses.
std::vector<NodeId> Gossip::storm_links(std::span<const NodeId> near) {
    if (!outbox_.is_storm() || heartbeats_.is_isolated() || leaving_ || paths_.has_map) return {};
    return few_of(near);
}

// Whom the first rings give me or, where they are not linked, others of these.
std::vector<NodeId> Gossip::few_of(std::span<const NodeId> near) {
    if (near.size() <= flood_rings) return {near.begin(), near.end()};
    std::vector<NodeId> links;
    for (const NodeId& id : ids_of(subjects_, flood_rings)) {
        if (peers_.is_up(id)) links.push_back(id);
    }
    std::vector<NodeId> others;
    std::ranges::set_difference(near, links, std::back_inserter(others));
    if (links.size() < flood_rings) rng_.shuffle(std::span(others));
    for (const NodeId& id : others) {
        if (links.size() >= flood_rings) break;
        links.push_back(id);
    }
    std::ranges::sort(links);
    return links;
}

// Links to those who were dead here until a moment ago: what they bring has no other way yet.
void Gossip::add_bridges(BootTime now) {
    for (const NodeId& id : peers_.links()) {
        const auto& told_dead = peers_.find(id)->told_dead;
        if (!told_dead || now - *told_dead > bridge_kept) continue;
        const auto place = std::ranges::lower_bound(linked_neighbours_, id);
        if (place == linked_neighbours_.end() || *place != id) {
            linked_neighbours_.insert(place, id);
        }
    }
}

// Whether any link may not be settled: else all news take the rings.
bool Gossip::has_newcomers(BootTime now) const {
    const bool off_rings = leaving_ || keeps_left_links_ || members_.away_count() > 0;
    return off_rings || rings_.is_full_mesh() || now < unsettled_until_;
}

// Who shows the very table that this node has needs no news of it.
std::vector<NodeId> Gossip::far_links(BootTime now) const {
    std::vector<NodeId> links;
    std::ranges::copy_if(peers_.links(), std::back_inserter(links), [&](const NodeId& id) {
        const Peer& peer = *peers_.find(id);
        return !is_settled(id, peer, now) && (!peer.shown || peer.shown->table != members_.root());
    });
    return links;
}

// News take the rings to whoever is on them, and heartbeats show whom they missed.  A full mesh is
// small enough to tell everybody everything.
bool Gossip::is_settled(const NodeId& id, const Peer& peer, BootTime now) const {
    const bool is_flooded = paths_.has_map || !rings_.is_full_mesh();
    return is_flooded && now - peer.up_since >= link_settled && rings_.contains(id);
}

}  // namespace starling::gossip
