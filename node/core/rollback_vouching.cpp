// What peers remember of each other's disks, said and heard (node/links/rollback_marks.hpp).
#include "node/core/parts.hpp"
#include "node/services/recovery/recovery_service.hpp"
#include "node/services/voters/voter_service.hpp"

#include <algorithm>
#include <span>

namespace starling::node {

void NodeCore::Parts::greet(const NodeId& peer, Effects& out) {
    out.send(peer, gossip.hello());
    out.send(peer, marks.recalled(peer));
    the<VoterService>().greet(peer, out);
}

// Its votes and grants may have been others than its disk says: the disk counts as a lost one.
// Where the boot was used before, that comes first: the next process is told the same.
void NodeCore::Parts::on_recalled(const NodeId& peer, const Recalled& recalled, Moment now,
                                  Effects& out) {
    if (!marks.on_recalled(peer, recalled, self(), verifier)) return;
    if (recalled.mark->boot >= setup.boot) {
        used_before = recalled.mark->boot;
        return;
    }
    out.trace(Event::disk_put_back, peer.prefix(), recalled.mark->number, marks.start());
    is_put_back = true;
    salvage_votes(now, out);
}

void NodeCore::Parts::salvage_votes(Moment now, Effects& out) {
    if (!quorum.load_values(now.boot_time, out)) return;
    is_put_back = false;
    the<RecoveryService>().salvage_own_votes(out);
    discard_votes(out);
}

void NodeCore::Parts::discard_votes(Effects& out) {
    setup.journal = marks.replace_journal(out);
    quorum.abstain(setup.journal, out);
    auctions.forget_custody(out);
    touch();
}

bool NodeCore::Parts::owes_mark(const NodeId& peer) const {
    return peer != self() && !marks.has_told(peer) && gossip.is_alive(peer);
}

// All voters and neighbours that seem to be there, once this node has met them again.
void NodeCore::Parts::look_for_vouchers(Moment now, Effects& out) {
    if (is_put_back) salvage_votes(now, out);
    if (is_put_back || marks.is_vouched_for()) return;
    const auto owes = [&](const NodeId& id) { return owes_mark(id); };
    const auto await_one_of = [&](std::span<const NodeId> nodes) {
        const auto found = std::ranges::find_if(nodes, owes);
        if (found != nodes.end()) awaited = *found;
        return found != nodes.end();
    };
    // As long as one has not told, it does not matter whether others have.
    const bool is_open = (awaited && owes(*awaited)) || await_one_of(kept) ||
                         await_one_of(quorum.registers().voter_nodes()) ||
                         !gossip.joined(now.boot_time);
    marks.look(!is_open, now);
    if (marks.is_vouched_for()) touch();  // callers may be waiting for the node to be ready
}

// A voter that is not a neighbour responds only if it is dialled.
void NodeCore::Parts::want_vouchers(Moment now, Effects& out) {
    if (is_put_back || !(withholds_vote() || marks.is_vouching_requested())) return;
    for (const NodeId& voter : quorum.registers().voter_nodes()) {
        if (owes_mark(voter)) links.want(voter, now, out);
    }
}

bool NodeCore::Parts::withholds_vote() const {
    if (marks.is_vouched_for() && !is_put_back) return false;
    const auto& voters = quorum.registers().voter_nodes();
    return std::ranges::find(voters, self()) != voters.end();
}

// The first boot of a journal comes from the wall clock. If that is behind, the mesh may have
// retired the number, and would discard the writes.
bool NodeCore::Parts::may_reuse_boot(const Turn& turn) const {
    if (the<RecoveryService>().awaits_peer(turn)) return true;
    if (store.values().rows() > 0 || store.log_bytes() > 0) return false;
    if (setup.journal == gossip.hello().claim.certificate.journal) return false;
    const bool has_no_peers =
        gossip.known_count() == 1 || quorum.registers().electorate().is_recovered_by(self());
    return !has_no_peers && (gossip.is_alone() || !gossip.joined(turn.now.boot_time));
}

}  // namespace starling::node
