// How the node keeps removed members out: it reads none of their frames, and sends them nothing but
// the notice of their removal.
#include "base/mutant.hpp"
#include "node/core/core.hpp"
#include "node/core/parts.hpp"
#include "node/services/members/departure_service.hpp"

namespace starling::node {

// The transport lets former members connect, because a denied handshake could not say why.
void NodeCore::Parts::admit_former_members(Effects& out) const {
    for (const auto& [id, member] : gossip.revocations().former()) {
        out.admit(id, member.certificate->curve);
    }
}

void NodeCore::Parts::close_links_to(const NodeId& removed, Moment now, Effects& out) {
    const bool was_linked = links.is_up(removed);
    links.forget(removed, out);
    store.on_peer_lost(removed);
    if (was_linked) notices.notify(removed, now.boot_time, out);
}

bool NodeCore::Parts::refuses_removed(const NodeId& from, Moment now, Effects& out) {
    if (from == self() || !STARLING_MUTANT(364, gossip.is_removed(from), false)) return false;
    ++frames_from_removed;
    deadline.reset();
    notices.notify(from, now.boot_time, out);
    return true;
}

// The cores may still address a removed node, for example as a voter whose seat is not yet vacant.
void NodeCore::Parts::withhold_from_removed(Effects& out) const {
    if (gossip.revocations().is_empty()) return;
    out.withdraw([&](const Outgoing& frame) {
        const bool is_notice = frame.kind == Kind::hello || frame.kind == Kind::removal_notice;
        return STARLING_MUTANT(369, !is_notice, false) && frame.to != self() &&
               gossip.is_removed(frame.to);
    });
}

bool NodeCore::is_removed(const NodeId& node) const {
    return parts_->gossip.is_removed(node);
}

std::optional<Error> NodeCore::removed() const {
    const gossip::Gossip& gossip = parts_->gossip;
    if (!gossip.is_removed(id()) || parts_->the<DepartureService>().is_closed()) {
        return std::nullopt;
    }
    const auto& removals = gossip.revocations().removals();
    const auto removal = removals.find(id());
    std::string why = "was left out when the mesh's secret was rotated";
    if (removal != removals.end()) {
        why = removal->second.signer == id() ? "has left its mesh for ever"
                                             : "was removed from its mesh by an operator";
    }
    return Error{ErrorCode::invalid, "node_removed", "node " + id().brief() + " " + why,
                 "to use this machine again, join the mesh with an empty data directory",
                 Changed::no};
}

}  // namespace starling::node
