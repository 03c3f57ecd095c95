#include "node/links/links.hpp"

#include "base/assert.hpp"
#include "base/buggify.hpp"
#include "base/limits.hpp"
#include "base/probes.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

// A probe right after a death may still be accepted by the dying process's kernel socket: so many
// attempts after a loss follow one another without a pause.
constexpr unsigned attempts_at_once = 3;

// As reason of peer_refused, beside those of RejectReason.
constexpr unsigned handshake_ended = 4;

bool is_on_route(const std::optional<Route>& route, const std::string& address) {
    return route && std::ranges::find(route->addresses, address) != route->addresses.end();
}

}  // namespace

void Links::keep(std::span<const NodeId> peers, Moment now, Effects& out) {
    for (const NodeId& peer : peers_) {
        Outlet& outlet = *outlets_.find(peer);
        outlet.kept = std::ranges::find(peers, peer) != peers.end();
        if (!outlet.kept && outlet.state == State::waiting) outlet.state = State::idle;
    }
    for (const NodeId& peer : peers) {
        Outlet& outlet = make(peer);
        outlet.kept = true;
        if (!outlet.is_wanted) begin_wanting(peer, outlet, now, out);
        if (outlet.state == State::idle) dial(peer, outlet, now, out);
    }
    look_by(now.boot_time);  // who is not kept any more
}

void Links::want(const NodeId& peer, Moment now, Effects& out) {
    Outlet* known = outlets_.find(peer);
    if (known != nullptr && known->state != State::idle) {
        known->used = now.boot_time;
        if (!known->is_wanted) begin_wanting(peer, *known, now, out);
        return;
    }
    evict_unused(limits::push_sockets - 1, now, out);
    Outlet& outlet = make(peer);
    outlet.used = now.boot_time;
    if (!outlet.is_wanted) begin_wanting(peer, outlet, now, out);
    dial(peer, outlet, now, out);
}

// A dial of the router is likely to fail, so no frame should wait for it if there is a path.
void Links::begin_wanting(const NodeId& peer, Outlet& outlet, Moment now, Effects& out) {
    ++version_;
    outlet.is_wanted = true;
    if (outlet.state == State::up) return;
    outlet.since = now.boot_time;
    if (outlet.state != State::idle && book_.has_path_to(peer, now.boot_time)) {
        go_around(peer, now, out);
    }
}

void Links::seek(const NodeId& peer, const std::string& address, Moment now, Effects& out) {
    const auto route = book_.route_to(peer);
    const OutletView before = view(peer);
    if (!route || before.is_direct() || before.is_dialling || before.has_trial_connected) return;
    Outlet& outlet = make(peer);
    const auto& known = route->addresses;
    outlet.address = address.empty() ? known[outlet.attempts % known.size()] : address;
    connect(peer, route->curve, outlet, now, out);
}

void Links::go_around(const NodeId& peer, Moment now, Effects& out) {
    Outlet& outlet = make(peer);
    if (outlet.state == State::up) hang_up(peer, outlet, out);
    if (outlet.state == State::dialling) out.hang_up(peer);
    outlet.link = LinkId{++last_link_};  // I1
    outlet.is_routed = outlet.is_wanted = true;
    on_connected(peer, now, out);
}

void Links::go_direct(const NodeId& peer, Moment now, Effects& out) {
    Outlet& outlet = *outlets_.find(peer);
    report(peer, LinkChange::lost, 0, out);
    outlet.link = std::exchange(outlet.trial, {});  // I8
    outlet.is_routed = outlet.has_trial_connected = false;
    on_connected(peer, now, out);
}

void Links::drop_trial(const NodeId& peer, Effects& out) {
    Outlet& outlet = *outlets_.find(peer);
    out.hang_up(peer);
    outlet.trial = {};
    outlet.has_trial_connected = false;
    ++version_;
}

void Links::end_routed(const NodeId& peer, Moment now, Effects& out) {
    if (!is_routed(peer)) return;
    Outlet& outlet = *outlets_.find(peer);
    hang_up(peer, outlet, out);
    outlet.since = now.boot_time;
    refresh_linked();
    if (outlet.kept) dial(peer, outlet, now, out);
    look_by(now.boot_time);
}

void Links::answer(const NodeId& peer, Moment now, Effects& out) {
    Outlet* known = outlets_.find(peer);
    if (known != nullptr && known->state == State::waiting) {
        known->state = State::idle;
        known->attempts = 0;
    }
    want(peer, now, out);
}

void Links::redial_all(Moment now, Effects& out) {
    for (const NodeId& peer : peers_) redial(peer, now, out);
    refresh_linked();
}

void Links::follow(const NodeId& peer, Moment now, Effects& out) {
    const Outlet* outlet = outlets_.find(peer);
    if (outlet == nullptr || outlet->is_routed) return;
    const bool is_active = outlet->state == State::up || outlet->state == State::dialling;
    if (is_active && is_on_route(book_.route_to(peer), outlet->address)) return;
    redial(peer, now, out);
    refresh_linked();
}

void Links::redial(const NodeId& peer, Moment now, Effects& out) {
    Outlet& outlet = *outlets_.find(peer);
    if (outlet.state == State::idle) return;
    if (outlet.state == State::up) hang_up(peer, outlet, out);
    if (outlet.state == State::dialling) out.hang_up(peer);
    outlet.attempts = 0;
    outlet.since = now.boot_time;
    dial(peer, outlet, now, out);
}

void Links::try_address(const NodeId& peer, const std::string& address, Moment now, Effects& out) {
    const auto route = book_.route_to(peer);
    if (!route || is_up(peer)) return;
    Outlet& outlet = make(peer);
    if (outlet.state == State::dialling && outlet.address == address) return;
    if (outlet.state == State::dialling) out.hang_up(peer);
    outlet.used = now.boot_time;
    outlet.address = address;
    connect(peer, route->curve, outlet, now, out);
}

void Links::forget(const NodeId& peer, Effects& out) {
    const Outlet* outlet = outlets_.find(peer);
    if (outlet == nullptr) return;
    if (outlet->state == State::up || outlet->state == State::dialling) out.hang_up(peer);
    remove(peer);
    refresh_linked();
}

void Links::on_event(const LinkEvent& event, Moment now, Effects& out) {
    Outlet* found = outlets_.find(event.peer);
    ++version_;
    if (found != nullptr && found->is_routed && found->trial == event.link) {
        return on_trial(*found, event, now, out);
    }
    if (found == nullptr || found->link != event.link) {
        STARLING_PROBE(event_of_older_dial);
        return;
    }  // of an older dial
    Outlet& outlet = *found;
    switch (event.news) {
        case LinkNews::connected:
            if (outlet.state != State::dialling) return;
            outlet.handshake = now.boot_time - outlet.dialled;
            return on_connected(event.peer, now, out);
        case LinkNews::lost:
            on_lost(event.peer, outlet, now, out);
            return;
        case LinkNews::probe_accepted:
            if (outlet.state == State::probing) dial_directly(event.peer, outlet, now, out);
            return;
        case LinkNews::refused:
        case LinkNews::unreachable:
        case LinkNews::timed_out:
        case LinkNews::denied:
            on_failure(event.peer, outlet, event, now, out);
            return;
    }
}

// A failed trial changes nothing for the cores. Only a refusal may mean that the peer is gone.
void Links::on_trial(Outlet& outlet, const LinkEvent& event, Moment now, Effects& out) {
    if (event.news == LinkNews::connected) {
        outlet.has_trial_connected = true;
        outlet.handshake = now.boot_time - outlet.dialled;
        return;
    }
    // Frames may have waited for this connection, and a link that loses one ends.
    if (std::exchange(outlet.has_trial_connected, false)) return go_around(event.peer, now, out);
    outlet.trial = {};
    ++outlet.attempts;
    const auto route = book_.route_to(event.peer);
    const bool is_proof = !outlet.met && is_on_route(route, outlet.address) &&
                          outlet.attempts >= route->addresses.size();  // I6
    if (event.news == LinkNews::refused && is_proof) {
        changes_.push_back({event.peer, LinkChange::refused, event.detail});
        out.trace(Event::link_down, event.peer.prefix(), event.link.value,
                  static_cast<unsigned>(LinkChange::refused));
    }
}

void Links::on_connected(const NodeId& peer, Moment now, Effects& out) {
    // Again: of those dialled at one time none was up when the others asked for room (I4).
    const Outlet& made = *outlets_.find(peer);
    if (!made.kept && !made.is_routed && made.state != State::up) {
        evict_unused(limits::push_sockets - 1, now, out);
    }
    Outlet& outlet = *outlets_.find(peer);
    outlet.state = State::up;
    outlet.since = now.boot_time;
    outlet.attempts = 0;
    outlet.used = now.boot_time;
    if (!outlet.kept) look_by(outlet.used + unused_kept);
    refresh_linked();
    report(peer, LinkChange::up, 0, out);
}

void Links::on_lost(const NodeId& peer, Outlet& outlet, Moment now, Effects& out) {
    const bool was_up = outlet.state == State::up;
    if (!was_up && outlet.state != State::dialling) return;
    if (!was_up && ++outlet.attempts > attempts_at_once) {
        // Somebody listens there, but not with the key that we know.
        out.trace(Event::peer_refused, peer.prefix(), handshake_ended, outlet.attempts);
        report(peer, LinkChange::failed, 0, out);
        pause(outlet, now);
        return;
    }
    if (was_up) {
        outlet.state = State::idle;
        outlet.since = now.boot_time;
        refresh_linked();
        report(peer, LinkChange::lost, 0, out);
    }
    probe(peer, outlet, out);  // I5
}

void Links::on_failure(const NodeId& peer, Outlet& outlet, const LinkEvent& event, Moment now,
                       Effects& out) {
    if (outlet.state != State::dialling && outlet.state != State::probing) return;
    const bool was_dialling = outlet.state == State::dialling;
    ++outlet.attempts;
    const auto route = book_.route_to(peer);
    if (was_dialling && route && outlet.attempts < route->addresses.size()) {
        STARLING_PROBE(next_address_dialled);
        dial_directly(peer, outlet, now, out);  // I6
        return;
    }
    LinkChange change = LinkChange::failed;
    const bool is_proof = !outlet.met && (!route || is_on_route(route, outlet.address));  // I6
    if (event.news == LinkNews::refused && is_proof) change = LinkChange::refused;
    if (event.news == LinkNews::denied) change = LinkChange::denied;
    pause(outlet, now);
    report(peer, change, event.detail, out);
}

void Links::on_tick(Moment now, Effects& out) {
    if (!look_at_ || now.boot_time < *look_at_) return;  // I7
    look_at_.reset();
    for (const NodeId& peer : peers_) {
        Outlet& outlet = *outlets_.find(peer);
        const auto due = due_of(outlet);
        if (!due || now.boot_time < *due) continue;
        if (outlet.state == State::up) {
            hang_up(peer, outlet, out);
        } else {
            outlet.state = State::idle;
            if (outlet.kept) dial(peer, outlet, now, out);
        }
    }
    std::erase_if(peers_, [&](const NodeId& peer) {
        const Outlet& outlet = *outlets_.find(peer);
        const bool over = outlet.state == State::idle && !outlet.kept;
        if (over) outlets_.erase(peer);
        version_ += over ? 1U : 0U;
        if (!over) look_at_ = earlier(look_at_, due_of(outlet));
        return over;
    });
    evict_unused(limits::push_sockets, now, out);
    refresh_linked();
}

std::optional<BootTime> Links::next_deadline() const {
    return look_at_;
}

// When time alone changes this outlet.
std::optional<BootTime> Links::due_of(const Outlet& outlet) const {
    if (outlet.state == State::waiting) return outlet.deadline;
    if (outlet.state == State::up && !outlet.kept) return outlet.used + unused_kept;
    return std::nullopt;
}

bool Links::is_up(const NodeId& peer) const {
    return std::ranges::binary_search(linked_, peer);
}

bool Links::is_direct(const NodeId& peer) const {
    return std::ranges::binary_search(direct_, peer);
}

bool Links::is_routed(const NodeId& peer) const {
    const Outlet* outlet = outlets_.find(peer);
    return outlet != nullptr && outlet->is_routed;
}

OutletView Links::view(const NodeId& peer) const {
    const Outlet* outlet = outlets_.find(peer);
    if (outlet == nullptr) return {};
    const bool has_trial = outlet->trial != LinkId{} && !outlet->has_trial_connected;
    const bool tries = outlet->state == State::dialling || outlet->state == State::probing;
    return {.link = outlet->link,
            .is_up = outlet->state == State::up,
            .is_routed = outlet->is_routed,
            .is_wanted = outlet->is_wanted,
            .is_dialling = has_trial || tries,
            .has_trial_connected = outlet->has_trial_connected,
            .since = outlet->since,
            .handshake = outlet->handshake};
}

LinkId Links::link_to(const NodeId& peer) const {
    const Outlet* outlet = outlets_.find(peer);
    return outlet == nullptr ? LinkId{} : outlet->link;
}

std::vector<LinkChanged> Links::take_changes() {
    return std::exchange(changes_, {});
}

Incoming Links::check(const NodeId& from, LinkId link) const {
    const Inlet* inlet = inlets_.find(from);
    if (inlet == nullptr) return Incoming::unknown;
    if (inlet->link == link) return Incoming::newest;
    return link < inlet->link ? Incoming::old : Incoming::unknown;
}

bool Links::introduce(const NodeId& from, Boot boot, LinkId link) {
    inlets_.insert(from, {});  // unless it is there
    Inlet& inlet = *inlets_.find(from);
    if (std::pair(boot, link) < std::pair(inlet.boot, inlet.link)) return false;
    inlet = {boot, link};
    if (Outlet* outlet = outlets_.find(from)) outlet->met = true;
    return true;
}

Links::Outlet& Links::make(const NodeId& peer) {
    if (Outlet* known = outlets_.find(peer)) return *known;  // an insert may move all outlets
    outlets_.insert(peer, {});
    peers_.insert(std::ranges::lower_bound(peers_, peer), peer);
    return *outlets_.find(peer);
}

void Links::remove(const NodeId& peer) {
    ++version_;
    if (outlets_.erase(peer)) peers_.erase(std::ranges::lower_bound(peers_, peer));
}

void Links::dial(const NodeId& peer, Outlet& outlet, Moment now, Effects& out) {
    if (!outlet.is_wanted || !book_.has_path_to(peer, now.boot_time)) {
        return dial_directly(peer, outlet, now, out);
    }
    outlet.state = State::idle;
    go_around(peer, now, out);
}

void Links::dial_directly(const NodeId& peer, Outlet& outlet, Moment now, Effects& out) {
    const auto route = book_.route_to(peer);
    if (!route) {
        STARLING_PROBE(route_unknown);
        ++outlet.attempts;
        pause(outlet, now);
        return;
    }
    outlet.address = route->addresses[outlet.attempts % route->addresses.size()];
    connect(peer, route->curve, outlet, now, out);
}

void Links::connect(const NodeId& peer, const CurveKey& curve, Outlet& outlet, Moment now,
                    Effects& out) {
    ++version_;
    const LinkId link{++last_link_};  // I1
    (outlet.is_routed ? outlet.trial : outlet.link) = link;
    if (!outlet.is_routed) outlet.state = State::dialling;
    outlet.met = false;
    outlet.dialled = now.boot_time;
    out.dial(peer, curve, link, outlet.address);
    out.trace(Event::link_dialled, peer.prefix(), link.value, outlet.attempts);
}

void Links::probe(const NodeId& peer, Outlet& outlet, Effects& out) {
    outlet.link = LinkId{++last_link_};
    outlet.state = State::probing;
    outlet.met = false;
    out.probe(peer, outlet.link, outlet.address);
}

void Links::pause(Outlet& outlet, Moment now) {
    outlet.state = State::waiting;
    const Duration rest =
        full_jitter(rng_, limits::redial_base, limits::redial_cap, outlet.attempts);
    const bool at_once = STARLING_BUGGIFY(redial_at_once);
    outlet.deadline = now.boot_time + (at_once ? limits::redial_base / 8 : rest);
    look_by(outlet.deadline);
}

void Links::report(const NodeId& peer, LinkChange change, std::uint32_t detail, Effects& out) {
    ++version_;
    const LinkId link = link_to(peer);
    if (change == LinkChange::up) {
        out.trace(Event::link_up, peer.prefix(), link.value);
    } else {
        out.trace(Event::link_down, peer.prefix(), link.value, static_cast<unsigned>(change));
    }
    changes_.push_back({peer, change, detail});
}

void Links::hang_up(const NodeId& peer, Outlet& outlet, Effects& out) {
    out.hang_up(peer);
    outlet.state = State::idle;
    outlet.is_routed = outlet.has_trial_connected = false;
    outlet.trial = {};
    report(peer, LinkChange::lost, 0, out);
}

void Links::evict_unused(std::size_t most, Moment now, Effects& out) {
    std::vector<std::pair<BootTime, NodeId>> unkept;
    for (const NodeId& peer : peers_) {
        const Outlet& outlet = *outlets_.find(peer);
        const bool has_socket = outlet.state == State::up && !outlet.is_routed;
        if (has_socket && !outlet.kept) unkept.emplace_back(outlet.used, peer);
    }
    if (unkept.size() <= most) return;
    std::ranges::sort(unkept);
    unkept.resize(unkept.size() - most);
    for (const auto& [used, peer] : unkept) {  // I4
        if (now.boot_time < used + flush_time) {
            look_by(used + flush_time);
            break;
        }
        hang_up(peer, *outlets_.find(peer), out);
        remove(peer);
    }
    refresh_linked();
}

void Links::refresh_linked() {
    linked_.clear();
    direct_.clear();
    for (const NodeId& peer : peers_) {
        const Outlet& outlet = *outlets_.find(peer);
        if (outlet.state != State::up) continue;
        linked_.push_back(peer);
        if (!outlet.is_routed) direct_.push_back(peer);
    }
}

}  // namespace starling::node
