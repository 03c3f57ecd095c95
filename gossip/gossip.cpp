#include "gossip/gossip.hpp"

#include "base/assert.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"

#include <algorithm>

namespace starling::gossip {
namespace {

constexpr Duration expected_for = std::chrono::seconds{2};
constexpr Duration denial_holds = 2 * limits::redial_cap;  // it would have dialled again

void add_missing(std::vector<std::string>& texts, const std::vector<std::string>& others) {
    for (const std::string& other : others) {
        if (std::ranges::find(texts, other) == texts.end()) texts.push_back(other);
    }
}

}  // namespace

Gossip::Gossip(Setup setup, const Verifier& verifier, const RecordSource& records, Moment now,
               Effects& out)
    : key_(setup.key),
      mesh_(setup.genesis.mesh_id()),
      self_(setup.key.id()),
      seeds_(std::move(setup.seeds)),
      contacts_(std::move(setup.contacts)),
      verifier_(verifier),
      started_(now.boot_time),
      revocations_(setup.genesis, records, verifier),
      members_(setup.commons != nullptr
                   ? setup.commons
                   : std::make_shared<Commons>(Commons::salt_of(mesh_), setup.random_seed)),
      peers_(setup.random_seed),
      rings_(members_.commons().directory),
      judge_(now.boot_time),
      heartbeats_(JudgeTime{}),
      beats_(now.boot_time),
      outbox_(members_.commons().directory),
      rng_(setup.random_seed, 1) {
    STARLING_ASSERT(setup.certificate.node == self_);
    revocations_.follow(setup.rotations, verifier_, out);
    load_members(records, now);
    if (is_barred(setup.certificate)) note_former({setup.certificate, setup.addresses});
    for (const NodeId& id : members_.ids()) {
        certificates_.push_back(members_.find(id)->shared_certificate());
        if (id != self_) members_.show(id, shown_now(id));  // what was known before is no news
    }
    if (contacts_ != nullptr) read_contacts(now);
    ClaimTerms terms;
    terms.boot = setup.boot;
    terms.addresses = std::move(setup.addresses);
    terms.name = std::move(setup.name);
    terms.protocol_min = setup.levels.min;
    terms.protocol_max = setup.levels.max;
    terms.attributes = std::move(setup.attributes);
    terms.ephemeral = setup.ephemeral;
    if (terms.is_ephemeral()) terms.removal = make_removal(self_, key_).signature;
    Claim claim = make_claim(terms, setup.certificate, key_);
    if (members_.judge(claim) == MergeVerdict::old) {
        STARLING_PROBE(own_boot_outdated);
        superseded_.emplace().boot = members_.find(self_)->standing().boot;
    } else {
        members_.merge(std::move(claim), now.boot_time);
        members_.show(self_, {});
        changed(self_, self_, now, out);
    }
    heal_at_ = now.boot_time + rng_.between(Duration{}, limits::heal_period);
    seed_at_ = now.boot_time + limits::seed_period;
    if (members_.count(MemberState::alive) == 1) expected_until_ = now.boot_time + expected_for;
    make_rings(now.boot_time);
    join_at_ = now.boot_time + (neighbours_.empty() ? Duration{} : limits::heartbeat_period);
}

// The members of the mesh file are no news: others have this file too, and a table that differs is
// compared anyway.  Nor are they stored before they are met: the file is read at every start.
void Gossip::read_contacts(Moment now) {
    for (const Introductions::Held& contact : commons().opened(contacts_)) {
        const NodeId& id = contact->certificate.node;
        if (id == self_) continue;
        const auto known = members_.find(id);
        if (known && known->certificate().issued >= contact->certificate.issued) continue;
        if (is_barred(contact->certificate)) note_former(*contact);
        if (check(contact, now) != Verdict::taken) continue;
        if (members_.introduce(contact) != MergeVerdict::taken) continue;
        revocations_.readmit(id);
        certificates_.push_back(members_.find(id)->shared_certificate());
    }
}

void Gossip::on_heard(const NodeId& peer, Moment now, Effects& out) {
    on_life(peer, heartbeats_.on_heard(peer, judge_.at(now.boot_time)), now, out);
}

void Gossip::on_link_up(const NodeId& peer, Moment now, Effects& out) {
    peers_.set_up(peer, true, now.boot_time);
    outdated_at_.erase(peer);
    unsettled_until_ = now.boot_time + link_settled;
    peers_.at(peer).told_dead.reset();
    heartbeats_.on_link_up(peer, judge_.at(now.boot_time));
    tell_observers();
    if (members_.state(peer) == MemberState::dead) {
        STARLING_PROBE(peer_told_dead);
        tell_dead(peer, now, out);
    }
    // The peer must not relay this node's writes to a removed node while their tables are compared.
    if (STARLING_MUTANT(367, !revocations_.removals().empty(), false)) {
        out.send(peer, revocations_.latest());
    }
    Peer& entry = peers_.at(peer);
    send_opinions(peer, std::exchange(entry.opinions_due, false), out);
    if (entry.digest_due) compare_tables(peer, now, out);
    if (std::exchange(entry.state_due, false)) reconcile_.push_back(peer);
}

// Opinions live in no table: who missed them learns them now, with the stamps they have.  Those
// about somebody whom nobody accuses any more go to who still does: answer_opinions().
void Gossip::send_opinions(const NodeId& peer, bool all, Effects& out) {
    Cells cells;
    for (const NodeId& subject : opinions_.subjects()) {
        if (!all && opinions_.down(subject) == 0) continue;
        for (const auto& [observer, opinion] : *opinions_.about(subject)) {
            cells.opinions.push_back(opinion);
        }
    }
    for (const Cells& frame : in_frames(std::move(cells))) out.send(peer, frame);
}

void Gossip::on_link_lost(const NodeId& peer, Moment now) {
    if (peers_.find(peer) == nullptr) return;
    questions_.answered(peer, now.boot_time, rest());  // it never will
    on_lag(peer, {});                                  // nobody tells any more
    peers_.set_up(peer, false);
    peers_.erase(peer);
    tell_observers();
}

void Gossip::on_refused(const NodeId& peer) {
    heartbeats_.on_refused(peer);
}

void Gossip::on_denied(Moment now) {
    denied_at_ = now.boot_time;
}

void Gossip::set_health(Duration oldest_batch, Duration last_turn) {
    batch_age_ = oldest_batch;
    turn_age_ = last_turn;
}

// ---------------------------------------------------------------- commands

void Gossip::leave(Moment now, Effects& out) {
    if (leaving_) return;
    leaving_ = now.boot_time;
    ClaimTerms terms = own_claim();
    terms.mode = Mode::left;
    claim_anew(std::move(terms), now, out);
}

void Gossip::set_mode(Mode mode, Moment now, Effects& out) {
    STARLING_ASSERT(!leaving_ && mode != Mode::left);
    if (own_claim().mode == mode) return;
    ClaimTerms terms = own_claim();
    terms.mode = mode;
    claim_anew(std::move(terms), now, out);
}

void Gossip::set_attributes(Bytes attributes, Moment now, Effects& out) {
    if (leaving_ || own_claim().attributes == attributes) return;
    ClaimTerms terms = own_claim();
    terms.attributes = std::move(attributes);
    claim_anew(std::move(terms), now, out);
    const Claim& own = own_claim();
    out.trace(Event::member_alive, self_.prefix(), own.boot.value, own.incarnation.value);
}

void Gossip::set_addresses(std::vector<std::string> addresses, Moment now, Effects& out) {
    if (leaving_ || own_claim().addresses == addresses) return;
    ClaimTerms terms = own_claim();
    terms.addresses = std::move(addresses);
    claim_anew(std::move(terms), now, out);
    const Claim& own = own_claim();
    out.trace(Event::member_alive, self_.prefix(), own.boot.value, own.incarnation.value);
    out.trace(Event::address_changed, own.incarnation.value);
}

Verdict Gossip::admit(const Introduction& introduction, Moment now, Effects& out) {
    return apply(commons().introductions.take(introduction), self_, now, out);
}

// ---------------------------------------------------------------- queries

Hello Gossip::hello() const {
    return {mesh_, own_claim(), roots()};
}

std::vector<MemberView> Gossip::members() const {
    std::vector<MemberView> views;
    views.reserve(members_.size());
    for (const NodeId& id : members_.ids()) views.push_back(*member(id));
    return views;
}

std::optional<MemberView> Gossip::member(const NodeId& id) const {
    const auto record = members_.find(id);
    if (!record) return std::nullopt;
    MemberView view;
    view.id = id;
    view.state = state(id);
    view.claim = record->claim();
    view.has_refused = record->cause() == Cause::refused;
    view.certificate = record->shared_certificate();
    view.addresses = record->shared_addresses();
    if (!opinions_.empty()) view.accusers = opinions_.accusers(id);
    view.last_heard = peers_.last_heard(id);
    view.had_stalled_disk = peers_.had_stalled_disk(id);
    if (const Peer* peer = peers_.find(id)) {
        if (peer->heard != BootTime{}) view.heard = peer->heard;
        view.lag = peer->lag;
    }
    return view;
}

MemberState Gossip::state(const NodeId& id) const {
    const MemberState state = members_.state(id);
    const bool suspect = state == MemberState::alive && id != self_ && detector_.is_suspect(id);
    return suspect ? MemberState::suspect : state;
}

Boot Gossip::boot_of(const NodeId& id) const {
    const auto record = members_.find(id);
    return record && record->claim() ? record->claim()->boot : Boot{};
}

std::size_t Gossip::alive_count() const {
    return members_.count(MemberState::alive);
}

std::size_t Gossip::belonging_count() const {
    return members_.size() - members_.count(MemberState::left);
}

bool Gossip::is_present(const NodeId& id) const {
    const auto record = members_.find(id);
    if (!record) return false;
    return !is_end(record->state());
}

std::size_t Gossip::present_count() const {
    return members_.size() - members_.count(MemberState::dead) - members_.count(MemberState::left);
}

std::optional<Introduction> Gossip::contact(const NodeId& id) const {
    const auto record = members_.find(id);
    if (!record) return std::nullopt;
    Introduction contact{record->certificate(), record->addresses()};
    if (const auto said = outdated_at_.find(id); said != outdated_at_.end()) {
        contact.addresses = said->second;
        add_missing(contact.addresses, record->addresses());
    }
    const Peer* peer = peers_.find(id);
    if (peer != nullptr && peer->heard != BootTime{}) return contact;
    auto& addresses = contact.addresses;
    if (!record->claim()) addresses.insert(addresses.begin(), seeds_.begin(), seeds_.end());
    add_missing(addresses, seeds_);
    if (const Introduction* told = told_of(id)) add_missing(addresses, told->addresses);
    return contact;
}

const Introduction* Gossip::told_of(const NodeId& id) const {
    if (contacts_ == nullptr) return nullptr;
    const auto node = [](const Introduction& each) -> const NodeId& {
        return each.certificate.node;
    };
    const auto found = std::ranges::lower_bound(*contacts_, id, {}, node);
    return found != contacts_->end() && node(*found) == id ? &*found : nullptr;
}

// Whose beats show his roots: not who is only expected.  Who leaves is shown them by all links.
std::vector<NodeId> Gossip::who_shows() const {
    std::vector<NodeId> known = leaving_ ? neighbours_ : ids_of(subjects_);
    std::erase_if(known,
                  [&](const NodeId& id) { return members_.state(id) == MemberState::introduced; });
    return known;
}

bool Gossip::converged() const {
    return std::ranges::all_of(who_shows(), [&](const NodeId& id) {
        const Peer* peer = peers_.find(id);
        return peer != nullptr && peer->is_up && peer->shown &&
               peer->shown->table == members_.root();
    });
}

std::size_t Gossip::others_alive() const {
    return alive_count() - (own_claim().mode == Mode::left ? 0 : 1);
}

bool Gossip::has_greeted(const NodeId& id) const {
    const Peer* peer = peers_.find(id);
    return peer != nullptr && peer->shown;
}

bool Gossip::joined(BootTime now) const {
    const std::size_t others = others_alive();
    if (others == 0 || (peers_.links().empty() && is_stranded(now))) {
        if (denied_at_ && now - *denied_at_ < denial_holds) return false;
        if (awaits_greeting()) return false;
        const bool nobody = peers_.links().empty() && !has_unmet();  // linked: HELLO is on its way
        return nobody || now - started_ >= limits::alone_after;
    }
    std::size_t up = 0;
    bool in_step = false;
    const std::size_t enough = std::min<std::size_t>(3, others);
    for (const NodeId& id : peers_.links()) {
        const auto& shown = peers_.find(id)->shown;
        const bool equal = shown && shown->table == members_.root();
        if (up >= enough && !equal) continue;
        if (members_.state(id) != MemberState::alive) continue;
        ++up;
        in_step = in_step || equal;
        if (in_step && up >= enough) return true;
    }
    return in_step && is_stranded(now);
}

std::optional<BootTime> Gossip::subjects_matched(BootTime now) const {
    const std::vector<NodeId> known = who_shows();
    return known.empty() ? now : peers_.state_equal(known);
}

bool Gossip::is_cut_off() const {
    if (alive_count() == belonging_count()) return false;
    // After a day, a dead member looks like an invited one that never started, and wrote nothing.
    const bool had_peers = matched_ || members_.count(MemberState::dead) > 0;
    return !has_quorum_ || (is_alone() && had_peers);
}

// A partition shows as one death after another, and each leaves more subjects on this node's side.
// Their matching roots say nothing about the other side.
void Gossip::note_match(BootTime now) {
    if (!has_quorum_ || (now < deaths_settle_ && members_.count(MemberState::dead) > 0)) return;
    matched_ = std::max(matched_, peers_.state_equal(who_shows()));
}

std::optional<BootTime> Gossip::as_of(BootTime now) const {
    if (is_cut_off()) return matched_;
    const auto moment = subjects_matched(now);
    return moment ? moment : matched_;
}

// A lagging member fetches from its neighbours. One that was partitioned may fetch from any node,
// and only its death shows here.
std::optional<BootTime> Gossip::replicated_until(BootTime now) const {
    if (present_count() != known_count()) return std::nullopt;
    if (rings_.is_full_mesh()) return subjects_matched(now);
    const auto moment = peers_.state_equal(neighbours_);
    if (!moment) return std::nullopt;
    return std::min(*moment, now - partition_noticed);
}

Duration Gossip::farthest() const {
    return std::max({heartbeats_.farthest(), distances_.longest(), paths_.farthest});
}

std::optional<Duration> Gossip::round_trip_to(const NodeId& id) const {
    const MappedPath* path = paths_.find(id);
    return path != nullptr ? path->round_trip : heartbeats_.round_trip_to(id);
}

Departure Gossip::departure(BootTime now) const {
    if (!leaving_) return Departure::staying;
    if (now - *leaving_ >= limits::linger_time) return Departure::done;
    // Everybody linked has shown the table in which this node left.
    return converged() ? Departure::done : Departure::lingering;
}

// ---------------------------------------------------------------- own claim and news

const Claim& Gossip::own_claim() const {
    return *members_.find(self_)->claim();
}

void Gossip::claim_anew(ClaimTerms terms, Moment now, Effects& out) {
    terms.incarnation.value += STARLING_MUTANT(39, 1U, 0U);  // I2
    Claim claim = make_claim(terms, members_.find(self_)->certificate(), key_);
    members_.merge(std::move(claim), now.boot_time);
    drop_opinions(self_);
    changed(self_, self_, now, out);
}

// Only the accused may outbid an accusation (Das et al., "SWIM", DSN'02, section 4.2).
void Gossip::refute(Moment now, Effects& out) {
    const JudgeTime judged = judge_.now();
    if (refuted_ && judged - *refuted_ < limits::heartbeat_period) return;
    must_refute_ = false;
    if (leaving_) return;
    refuted_ = judged;
    claim_anew(own_claim(), now, out);
    STARLING_PROBE(claim_refuted);
    out.trace(Event::claim_refuted, own_claim().boot.value, own_claim().incarnation.value);
}

void Gossip::persist(const NodeId& id, Moment now, Effects& out) {
    out.persist(Table::members, id.view(), members_.stored(id, now));
}

Members::Shown Gossip::shown_now(const NodeId& id) const {
    const auto& claim = members_.find(id)->claim();
    return {state(id), claim ? claim->mode : Mode::up};
}

void Gossip::note(const NodeId& id, Cause cause, Effects& out) {
    const Members::Shown next = shown_now(id);
    const Members::Shown last = members_.shown(id);
    const bool restarted = members_.has_restarted(id);
    members_.show(id, next);
    if (next.state == last.state && next.mode == last.mode && !restarted) return;
    MemberChange change{id, last.state, next.state, next.mode, {}, {}, restarted, cause};
    if (const auto& claim = members_.find(id)->claim()) {
        change.boot = claim->boot;
        change.incarnation = claim->incarnation;
    }
    changes_.push_back(change);
    trace_change(change, out);
}

void Gossip::trace_change(const MemberChange& change, Effects& out) const {
    const std::uint64_t node = change.node.prefix();
    const std::uint64_t boot = change.boot.value;
    const std::uint32_t incarnation = change.incarnation.value;
    switch (change.to) {
        case MemberState::introduced:
            out.trace(Event::member_forgotten, node, boot, incarnation);
            break;
        case MemberState::alive:
            if (change.mode == Mode::draining) {
                out.trace(Event::member_draining, node, boot, incarnation);
            } else if (change.from == MemberState::introduced) {
                out.trace(Event::member_joined, node, boot, incarnation);
            } else {
                out.trace(Event::member_alive, node, boot, incarnation);
            }
            break;
        case MemberState::suspect:
            out.trace(Event::member_suspect, node, boot, incarnation,
                      opinions_.accusers(change.node).size());
            break;
        case MemberState::dead:
            out.trace(Event::member_dead, node, boot, incarnation,
                      static_cast<std::uint64_t>(change.cause));
            break;
        case MemberState::left:
            out.trace(Event::member_left, node, boot, incarnation);
            break;
    }
}

}  // namespace starling::gossip
