// Removals and rotations: how barred nodes leave the table, and how the records spread.
#include "base/mutant.hpp"
#include "base/stored.hpp"
#include "gossip/gossip.hpp"

#include <algorithm>

namespace starling::gossip {

bool Gossip::is_barred(const Certificate& certificate) const {
    return revocations_.removals().contains(certificate.node) ||
           authority().excludes(certificate, verifier_);
}

// The stored records of former members remain, so that this node can still notify them.
void Gossip::load_members(const RecordSource& records, Moment now) {
    records.scan(Table::members, [&](ByteView key, ByteView value) {
        if (!members_.load(value, now)) throw UndecodableRecord(Table::members, key);
        const auto view = member(NodeId::from_bytes(key).value_or(self_));
        if (!view || view->id == self_ || !is_barred(*view->certificate)) return;
        revocations_.set_former(*view);
        members_.erase(view->id);
    });
    for (const auto& [node, removal] : revocations_.removals()) {
        members_.add_weight(Members::bucket_of(node), Revocations::weight_of(node));
    }
    members_.add_weight(Revocations::rotations_bucket, revocations_.weight_of_rotations());
}

void Gossip::note_former(const Introduction& contact) {
    MemberView view;
    view.id = contact.certificate.node;
    if ((view.id != self_ && knows(view.id)) || revocations_.former().contains(view.id)) return;
    view.certificate = std::make_shared<const Certificate>(contact.certificate);
    view.addresses = std::make_shared<const std::vector<std::string>>(contact.addresses);
    revocations_.set_former(std::move(view));
}

// A removal goes to every link at once, ahead of all that this node writes afterwards.
bool Gossip::remove(const Removal& removal, const NodeId& from, Moment now, Effects& out) {
    const NodeId& node = removal.node;
    if (!revocations_.add(removal, out)) return false;
    members_.add_weight(Members::bucket_of(node), Revocations::weight_of(node));
    const bool was_member = knows(node);
    if (was_member) expel(node, now, out);
    if (was_member || from == self_) pass_on({.removals = {removal}}, from, out);
    return true;
}

bool Gossip::rotate(const Rotations& chain, const NodeId& from, Moment now, Effects& out) {
    const std::uint64_t before = revocations_.weight_of_rotations();
    if (!revocations_.follow(chain, verifier_, out)) return false;
    members_.add_weight(Revocations::rotations_bucket, revocations_.weight_of_rotations() - before);
    out.trace(Event::authority_rotated, authority().generation(), authority().key().prefix());
    for (const MemberView& view : members()) {
        if (is_barred(*view.certificate)) expel(view.id, now, out);
    }
    pass_on({chain}, from, out);
    return true;
}

void Gossip::pass_on(const RevocationNews& news, const NodeId& from, Effects& out) const {
    std::vector<NodeId> links = peers_.links();
    std::erase(links, from);
    if (STARLING_MUTANT(366, true, false)) out.send_all(links, news);
}

void Gossip::send_revocations(const NodeId& to, const BucketSet& buckets, Effects& out) const {
    for (const RevocationNews& news : revocations_.in(buckets)) out.send(to, news);
}

void Gossip::expel(const NodeId& id, Moment now, Effects& out) {
    const auto view = member(id);
    if (!view) return;
    out.trace(Event::member_removed, id.prefix());
    revocations_.set_former(*view);
    if (id == self_) return;  // its owner ends this node
    changes_.push_back({id, members_.shown(id).state, MemberState::left, Mode::left, view->boot(),
                        view->incarnation(), false, Cause::claim, true});
    drop_opinions(id);
    opinions_.drop_observer(id);
    detector_.forget(id);
    on_link_lost(id, now);
    outdated_at_.erase(id);
    std::erase(dials_, id);
    std::erase(reconcile_, id);
    std::erase_if(certificates_, [&](const auto& each) { return each->node == id; });
    members_.erase(id);
    doubt_ring(id);
    rebuild_rings(now);
    update_neighbours(now.boot_time);
}

}  // namespace starling::gossip
