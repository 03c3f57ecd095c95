#include "node/core/core.hpp"

#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "base/value_codec.hpp"
#include "node/core/frames.hpp"
#include "node/core/parts.hpp"
#include "node/core/requests.hpp"
#include "node/kit/api_endpoint.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/voting.hpp"
#include "node/links/envelope.hpp"
#include "node/links/messages.hpp"
#include "node/services/members/departure_service.hpp"
#include "node/services/members/member_service.hpp"
#include "node/services/recovery/recovery_service.hpp"
#include "node/services/state/state_service.hpp"
#include "node/services/voters/voter_service.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace starling::node {
namespace {

using namespace std::chrono_literals;

constexpr Duration reject_period = 1s;  // between two REJECTs to one sender

// Most frames are gossip's or the router's, and end there unless a member changed.
bool is_gossip(Kind kind) {
    return is_heartbeat(kind) || kind == Kind::cells || kind == Kind::table_digest ||
           kind == Kind::table_entries || is_routing(kind);
}

// Every connection carries the other kinds, even if no request ever uses it.
bool is_exchange(Kind kind) {
    return !is_gossip(kind) && kind != Kind::hello && kind != Kind::recalled && kind != Kind::mark;
}

bool needs_no_hello(Kind kind) {
    return kind == Kind::hello || kind == Kind::reject || kind == Kind::revocations ||
           kind == Kind::removal_notice;
}

gossip::Setup gossip_setup(const Setup& setup) {
    return {.key = setup.key,
            .genesis = setup.genesis,
            .certificate = setup.certificate,
            .boot = setup.boot,
            .addresses = setup.addresses,
            .name = setup.name,
            .contacts = setup.contacts,
            .seeds = setup.seeds,
            .random_seed = setup.random_seed,
            .commons = setup.commons,
            .attributes = with_api_endpoint(attributes_of(setup.voting), setup.api_endpoint),
            .rotations = setup.rotations,
            .levels = setup.levels,
            .ephemeral = setup.ephemeral};
}

// Those that all cores of this process share, if they share any.
std::shared_ptr<NodeInterner> numbers_of(const Setup& setup) {
    if (setup.commons == nullptr) return nullptr;
    return {setup.commons, &setup.commons->numbers};
}

}  // namespace

NodeCore::Parts::Parts(Setup setup_in, const Verifier& verifier_in, const RecordSource& records,
                       Moment now, Effects& out)
    : setup(std::move(setup_in)),
      began(now.boot_time),
      verifier(verifier_in),
      level(setup.levels, setup.level, records),
      gossip(gossip_setup(setup), verifier, records, now, out),
      links(*this, Rng(setup.random_seed, 1)),
      marks(setup.journal, setup.boot, records, now),
      store({.key = setup.key,
             .boot = setup.boot,
             .log_bytes = setup.history_bytes,
             .log_age = setup.history_age,
             .random_seed = setup.random_seed,
             .events = {setup.own_events_bytes().value_or(limits::events_bytes), setup.events_age},
             .swap = setup.swap},
            verifier, records, now),
      rules(gossip),
      quorum({.self = {setup.key.id(), setup.journal},
              .boot = setup.boot,
              .voters = setup.genesis.voters,
              .random_seed = setup.random_seed},
             records, now, out),
      auctions({.self = setup.key.id(),
                .boot = setup.boot,
                .random_seed = setup.random_seed,
                .timing = {},
                .numbers = numbers_of(setup),
                .may_have_forgotten = setup.journal != setup.certificate.journal,
                .seats = seats_of(quorum.registers())},
               records, now),
      members(std::make_unique<MemberService>(gossip, setup.genesis, quorum.registers(), router)),
      blobs(records, gossip, setup.boot, now.boot_time),
      clock(gossip, quorum, records, now),
      services(Cores{setup, gossip,   links,     router, store,    quorum,  auctions, rules,
                     hooks, calls,    decisions, causes, step_ids, blobs,   permits,  clock,
                     level, departed, marks,     health, verifier, records, now},
               [this](std::size_t service) { ticks.adopt_hooks(service); }),
      quota(setup.random_seed) {
    level.learn(level.record(), out);  // the mesh file or the release may be new
    // What the table kept over a restart is no change: tell it once.
    for (const gossip::MemberView& view : gossip.members()) {
        if (view.id == self()) continue;
        if (view.state == gossip::MemberState::alive) {
            auctions.on_member_alive(view.id, view.boot(), now, out);
        } else if (view.state == gossip::MemberState::dead) {
            auctions.on_member_gone(view.id, auction::death_by(view.has_refused), now, out);
        } else if (view.state == gossip::MemberState::left) {
            auctions.on_member_gone(view.id, auction::Leaving::left, now, out);
        }
    }
    tell_reachable();
    out.trace(Event::node_started, self().prefix(), setup.boot.value, gossip.known_count());
    admit_former_members(out);
    if (the<RecoveryService>().start(records, turn(now, out))) discard_votes(out);
    settle(now, out);
    withhold_from_removed(out);
    blobs.end_turn(now.boot_time, out);
}

std::optional<Route> NodeCore::Parts::route_to(const NodeId& peer) const {
    const auto contact = gossip.contact(peer);
    if (!contact || contact->addresses.empty()) return std::nullopt;
    return Route{contact->certificate.curve, contact->addresses};
}

bool NodeCore::Parts::seems_ready() const {
    return ready && !the<RecoveryService>().is_pending() && !quorum.registers().needs_recovery() &&
           !withholds_vote() && !the<DepartureService>().is_closed();
}

NodeFacts NodeCore::Parts::facts(BootTime now) const {
    return {setup.boot,
            setup.name,
            seems_ready(),
            health,
            the<StateService>().as_of(now),
            store.log_bytes(),
            setup.history_bytes,
            ready && withholds_vote()};
}

void NodeCore::Parts::settle_voters(Moment now, Effects& out) {
    if (!services.the<VoterService>().share_electorate(turn(now, out))) return;
    tell_reachable();
    touch();
}

void NodeCore::Parts::settle(Moment now, Effects& out) {
    if (services_touched) settle_voters(now, out);
    gossip.set_state_root(store.root());
    const bool has_news = gossip.has_news() || links.has_changes() || router.has_news();
    if (!has_news && overlay == gossip.overlay_changes()) return;
    services_touched = true;
    if (STARLING_MUTANT(532, true, false)) wakeups.wake_all();
    for (const auto& certificate : gossip.take_certificates()) {
        members->on_certified(certificate->node, turn(now, out));
        out.admit(certificate->node, certificate->curve);
        out.trace(Event::certificate_learned, certificate->node.prefix(),
                  certificate->curve.prefix());
    }
    on_member_changes(now, out);
    for (const auto& [peer, behind] : gossip.take_lag_changes()) {
        auctions.on_member_lag(peer, behind, now, out);
    }
    for (const NodeId& peer : gossip.take_moved()) links.follow(peer, now, out);
    for (const NodeId& peer : gossip.take_dials()) links.want(peer, now, out);
    settle_links(now, out);
    for (const NodeId& peer : gossip.take_reconcile()) store.on_reconcile(peer, now, out);
    gossip.set_state_root(store.root());
}

void NodeCore::Parts::on_member_changes(Moment now, Effects& out) {
    const auto changes = gossip.take_changes();
    if (changes.empty()) return;
    for (const gossip::MemberChange& change : changes) {
        on_member_change(change, now, out);
        for (const auto& service : services) service->on_member(change, turn(now, out));
    }
    tell_reachable();
    members->on_changes(changes, turn(now, out));
}

void NodeCore::Parts::on_member_change(const gossip::MemberChange& change, Moment now,
                                       Effects& out) {
    if (change.node == self()) return;
    if (change.is_removed) close_links_to(change.node, now, out);
    if (change.is_removed || change.to == gossip::MemberState::introduced) {
        router.forget(change.node);
    }
    switch (change.to) {
        case gossip::MemberState::introduced:
            return;
        case gossip::MemberState::alive:
        case gossip::MemberState::suspect:
            auctions.on_member_alive(change.node, change.boot, now, out);
            return;
        case gossip::MemberState::dead:
            auctions.on_member_gone(
                change.node, auction::death_by(change.cause == gossip::Cause::refused), now, out);
            return;
        case gossip::MemberState::left:
            auctions.on_member_gone(change.node, auction::Leaving::left, now, out);
            return;
    }
}

void NodeCore::Parts::settle_links(Moment now, Effects& out) {
    const bool rerouted = router.has_news();
    if (rerouted) settle_paths();
    const std::uint64_t current = gossip.overlay_changes();
    const bool moved = std::exchange(overlay, current) != current || rerouted;
    if (moved) {
        std::vector<NodeId> next;
        std::ranges::set_union(gossip.neighbours(), gossip.paths().hops, std::back_inserter(next));
        if (kept != next) {
            kept = std::move(next);
            links.keep(kept, now, out);
        }
    }
    const auto changes = links.take_changes();
    for (const LinkChanged& changed : changes) {
        if (router.on_link(changed, now.boot_time)) on_link_changed(changed, now, out);
    }
    if (moved || !changes.empty()) settle_floods(changes, now, out);
    if (moved) tell_reachable();
    if (moved || !changes.empty()) settle_relays();
    direct_writes.tell_store(flooded);
}

// HELLO is on its way before anything is flooded over a new link.
void NodeCore::Parts::settle_floods(std::span<const LinkChanged> changes, Moment now,
                                    Effects& out) {
    std::vector<NodeId> before = std::exchange(flooded, {});
    std::ranges::set_intersection(links.linked(), gossip.flood_targets(),
                                  std::back_inserter(flooded));
    for (const LinkChanged& changed : changes) {  // another link may have taken its place at once
        if (changed.change == LinkChange::lost && std::erase(before, changed.peer) > 0) {
            auctions.on_link_down(changed.peer);
        }
    }
    for (const NodeId& peer : before) {
        if (!std::ranges::binary_search(flooded, peer)) auctions.on_link_down(peer);
    }
    for (const NodeId& peer : flooded) {
        if (!std::ranges::binary_search(before, peer)) auctions.on_link_up(peer, now, out);
    }
}

// Every member hears from each of its observers: K copies, and ways around K - 1 of them.  While
// somebody is missing or silent, all neighbours hear everything.
void NodeCore::Parts::settle_relays() {
    relays = flooded;
    const bool all_there = flooded.size() == kept.size() && !gossip.accuses_anybody();
    if (!all_there || gossip.paths().has_map) return;
    std::erase_if(relays, [&](const NodeId& peer) { return !gossip.observes(peer); });
}

void NodeCore::Parts::on_link_changed(const LinkChanged& changed, Moment now, Effects& out) {
    switch (changed.change) {
        case LinkChange::up:
            greet(changed.peer, out);
            gossip.on_link_up(changed.peer, now, out);
            return;
        case LinkChange::lost:
            gossip.on_link_lost(changed.peer, now);
            store.on_peer_lost(changed.peer);
            return;
        case LinkChange::refused:
            gossip.on_refused(changed.peer);
            return;
        case LinkChange::denied:
            out.trace(Event::peer_refused, changed.peer.prefix(),
                      static_cast<unsigned>(RejectReason::refused), changed.detail);
            gossip.on_denied(now);
            return;
        case LinkChange::failed:
            return;
    }
}

void NodeCore::Parts::trace_health(const DriverHealth& now, Effects& out) const {
    const auto ms = [](Duration time) { return static_cast<std::uint64_t>(time / 1ms); };
    if (now.is_degraded() != health.is_degraded()) {
        out.trace(now.is_degraded() ? Event::node_degraded : Event::node_recovered,
                  ms(now.oldest_batch), ms(now.last_turn));
    }
    if (now.is_journal_deleted) {
        if (!health.is_journal_deleted) out.trace(Event::journal_deleted, self().prefix());
    } else if (now.is_disk_low() && !health.is_disk_low()) {
        out.trace(Event::disk_low, now.free_bytes);
    }
}

void NodeCore::Parts::settle_refusals() {
    // Records of tasks are taken by a slow disk too: where few nodes are left, late is better than
    // never.  So they are by a node that finishes its work.
    const bool full = health.is_disk_low() || members->is_leaving();
    const bool is_draining = STARLING_MUTANT(180, members->is_draining(), false);
    const bool busy = full || health.is_degraded() || is_draining;
    if (std::pair(full, busy) == refused) return;
    refused = {full, busy};
    touch();
    auctions.refuse_custody(full);
    auctions.refuse_work(busy);
}

NodeCore::NodeCore(Setup setup, const Verifier& verifier, const RecordSource& records, Moment now,
                   Effects& out)
    : parts_(std::make_unique<Parts>(std::move(setup), verifier, records, now, out)) {}

NodeCore::~NodeCore() = default;

FrameVerdict NodeCore::on_frame(const NodeId& from, ByteView frame, Moment now, Effects& out) {
    if (parts_->refuses_removed(from, now, out)) return FrameVerdict::not_admitted;
    const auto header = read_header(frame);
    if (!header || !is_gossip(header->kind)) parts_->deadline.reset();
    const FrameVerdict verdict =
        header ? open(from, *header, body_of(frame), now, out) : FrameVerdict::malformed;
    if (verdict != FrameVerdict::handled) {
        parts_->gossip.on_refused_frame(from, now);
        ++parts_->frames_refused;
        out.trace(Event::frame_refused, from.prefix(),
                  header ? static_cast<unsigned>(header->kind) : 0U, static_cast<unsigned>(verdict),
                  frame.size());
    }
    parts_->settle(now, out);
    return verdict;
}

FrameVerdict NodeCore::open(const NodeId& from, const FrameHeader& header, ByteView body,
                            Moment now, Effects& out) {
    const Levels& levels = parts_->setup.levels;
    if (header.version < levels.min || header.version > levels.max) {
        return parts_->refuse_protocol(from, header, now, out);
    }
    const FrameRow* row = row_of(header.kind);
    // Below its level, a kind is unknown to the previous release, so no node may act on it.
    if (row == nullptr || header.version < level_of(header.kind)) return FrameVerdict::unknown_kind;
    if (body.size() > row->body_bytes) return FrameVerdict::malformed;
    if (from != id()) {
        // Who greeted over this link was known then, and no member is ever quite forgotten.
        const bool greeted = parts_->links.check(from, header.link) == Incoming::newest;
        if (!greeted && !parts_->gossip.knows(from)) return FrameVerdict::not_admitted;
        if (!parts_->quota.take(from, now.boot_time)) return FrameVerdict::over_quota;
        if (const auto rival = parts_->rivals.alias_of(from, header)) {
            Reader reader = parts_->decoder.parse(body);
            parts_->touch();
            return row->handle(*parts_, {*rival, header, now}, reader, out);
        }
        const FrameVerdict link = check_link(from, header, now, out);
        if (link != FrameVerdict::handled) return link;
    }
    Reader reader = parts_->decoder.parse(body);
    if (!reader.ok()) return FrameVerdict::malformed;
    parts_->follow_level(from, header, out);  // before any data of that level is stored
    if (!is_gossip(header.kind)) row->concerns ? parts_->touch(*row->concerns) : parts_->touch();
    if (!is_gossip(header.kind) && header.kind != Kind::blob_piece) {
        parts_->blobs.on_frame(from, body);
    }
    const bool early =
        asks_for_memory(header.kind) &&
        (!STARLING_MUTANT(64, parts_->marks.request_vouching(), true) || parts_->is_put_back);
    if (early) STARLING_PROBE(asked_before_vouched_for);
    const bool is_dropped = early || !parts_->has_disk_for(header.kind, body.size());
    const FrameVerdict verdict =
        is_dropped ? FrameVerdict::handled : row->handle(*parts_, {from, header, now}, reader, out);
    if (verdict != FrameVerdict::handled || from == id()) return verdict;
    parts_->gossip.on_heard(from, now, out);
    if (header.kind != Kind::hello) parts_->router.on_heard(from, header, now.boot_time);
    if (is_exchange(header.kind)) parts_->gossip.on_exchange(from, now.boot_time, out);
    return verdict;
}

FrameVerdict NodeCore::check_link(const NodeId& from, const FrameHeader& header, Moment now,
                                  Effects& out) {
    if (needs_no_hello(header.kind)) return FrameVerdict::handled;
    switch (parts_->links.check(from, header.link)) {
        case Incoming::newest:
            if (parts_->is_outdated(from, header)) break;  // the REJECT shows it the level
            return FrameVerdict::handled;
        case Incoming::old:
            STARLING_PROBE(frame_of_old_link);
            return FrameVerdict::old_link;
        case Incoming::unknown:
            break;
    }
    auto [last, first] = parts_->rejected.try_emplace(from, now.boot_time);
    if (first || now.boot_time - last->second >= reject_period) {
        last->second = now.boot_time;
        STARLING_PROBE(frame_before_hello);
        out.send(from, Reject{RejectReason::hello});
    }
    return FrameVerdict::unknown_link;
}

void NodeCore::on_link(const LinkEvent& event, Moment now, Effects& out) {
    parts_->touch();
    parts_->notices.on_event(event, out);
    parts_->rivals.on_event(event, now, out);
    parts_->links.on_event(event, now, out);
    parts_->settle(now, out);
}

void NodeCore::on_call(CallId call, ByteView request, Moment now, Effects& out) {
    parts_->touch(WakeOn::cores);
    parts_->look_who_answers();
    parts_->clock.follow(parts_->turn(now, out));
    serve(*parts_, call, request, parts_->turn(now, out));
    parts_->settle(now, out);
}

void NodeCore::on_call_ended(CallId call) {
    parts_->touch();
    parts_->end_call(call);
}

void NodeCore::Parts::end_call(CallId call) {
    members->on_call_ended(call);
    decisions.on_call_ended(call);
    call_steps.on_call_ended(call);
    step_ids.on_call_ended(call);
    blobs.answers.on_call_ended(call);
    for (const auto& service : services) service->on_call_ended(call);
    std::erase_if(early_offers, [&](const auto& offer) { return offer.first == call; });
}

void NodeCore::on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records, Moment now,
                          Effects& out) {
    parts_->touch(WakeOn::cores);
    bool taken = parts_->blobs.store.on_fetched(tag, records, out);
    if (taken) parts_->touch();
    for (std::size_t service = 0; service < Services::count && !taken; ++service) {
        taken = parts_->services[service].on_fetched(tag, records, parts_->turn(now, out));
        if (STARLING_MUTANT(534, taken, false)) parts_->wakeups.wake_service(service);
    }
    if (!taken) {
        std::vector<ByteView> values;
        for (const FetchedRecord& record : records) values.emplace_back(record.value);
        if (!parts_->quorum.on_fetched(tag, values, now, out) &&
            !parts_->auctions.on_fetched(tag, values, now, out)) {
            (void)parts_->store.on_fetched(tag, values, out);
        }
    }
    parts_->calls.collect(out);  // the next tick may come with other effects
    parts_->settle(now, out);
}

const NodeId& NodeCore::id() const {
    return parts_->self();
}

std::optional<Boot> NodeCore::superseded() const {
    const auto& rival = parts_->gossip.superseded();
    auto told = parts_->used_before;
    if (rival) told = std::max(rival->boot, told.value_or(Boot{}));
    if (told) told->value += limits::boots_missed;
    return told;
}

std::vector<std::string> NodeCore::rival_addresses() const {
    return parts_->gossip.superseded().value_or(gossip::ClaimTerms{}).addresses;
}

std::size_t NodeCore::stored_values() const {
    return parts_->store.values().rows();
}

ValueDeadlines NodeCore::sibling_deadlines(const std::string& key) const {
    ValueDeadlines deadlines;
    for (const crdt::View& view : parts_->store.values().read(key)) {
        for (const crdt::Sibling& each : view.siblings) {
            if (each.expires_ms == 0) continue;
            deadlines.emplace_back(value_bytes(detail::unpacked(each.value)), each.expires_ms);
        }
    }
    return deadlines;
}

bool NodeCore::ready() const {
    return parts_->seems_ready();
}

}  // namespace starling::node
