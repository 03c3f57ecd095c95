#include "node/services/groups/delivery/consumer_liveness.hpp"

#include "base/limits.hpp"

namespace starling::node {
namespace {

constexpr Duration cut_off_after = std::chrono::milliseconds{500};
constexpr Duration cut_off_period = std::chrono::milliseconds{250};
constexpr Duration cut_off_lasts = 2 * cut_off_period;

}  // namespace

void ConsumerLiveness::on_member(const gossip::MemberChange& change, BootTime now) {
    if (change.to == gossip::MemberState::suspect)
        suspects_.try_emplace(change.node, now);
    else
        suspects_.erase(change.node);
    if (change.to == gossip::MemberState::dead && change.cause == gossip::Cause::refused)
        exited_.insert(change.node);
    else
        exited_.erase(change.node);
}

void ConsumerLiveness::on_cut_off(const NodeId& from, const ConsumersCutOff& frame, BootTime now) {
    cut_off_[from] = {frame.boot, now + cut_off_lasts};
}

bool ConsumerLiveness::lacks_quorum() const {
    const quorum::Registers& registers = quorum_.registers();
    const bool is_isolated = gossip_.is_isolated() && registers.voters() > 1;
    return is_isolated || 2 * registers.reachable() <= registers.voters();
}

void ConsumerLiveness::on_tick(bool has_consumers, const std::function<std::set<NodeId>()>& peers,
                               const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    std::erase_if(cut_off_, [&](const auto& each) { return each.second.until <= now; });
    next_.reset();
    if (!has_consumers || !lacks_quorum())
        lacks_since_.reset();
    else if (!lacks_since_)
        lacks_since_ = now;
    is_cut_off_ = lacks_since_ && now >= *lacks_since_ + cut_off_after;
    if (!has_consumers) return;
    if (is_cut_off_ && now >= sends_) {
        sends_ = now + cut_off_period;
        std::set<NodeId> receivers = peers();
        receivers.insert(turn.links.begin(), turn.links.end());  // they may get consumers
        for (const NodeId& peer : receivers) turn.out.send(peer, ConsumersCutOff{boot_});
    }
    // Gossip reports no change when a peer's silence grows longer, so look again.
    if (lacks_since_ || gossip_.accuses_anybody()) {
        next_ = sends_ > now ? sends_ : now + cut_off_period;
    }
    for (const auto& [node, since] : suspects_) {
        const BootTime gone = since + limits::pause_tolerance;
        if (gone > now) next_ = earlier(next_, gone);
    }
}

bool ConsumerLiveness::is_gone(const GroupMember& member, BootTime now) const {
    const auto view = gossip_.member(member.node);
    if (!view || !gossip_.is_present(member.node) || view->boot() > member.boot) return true;
    const auto suspect = suspects_.find(member.node);
    if (suspect != suspects_.end() && now >= suspect->second + limits::pause_tolerance) return true;
    const auto notice = cut_off_.find(member.node);
    return notice != cut_off_.end() && notice->second.boot == member.boot &&
           now < notice->second.until;
}

bool ConsumerLiveness::has_crashed(const GroupMember& member) const {
    if (member.node == gossip_.id()) return member.boot != boot_;
    const auto view = gossip_.member(member.node);
    return exited_.contains(member.node) || (view && view->boot() > member.boot);
}

}  // namespace starling::node
