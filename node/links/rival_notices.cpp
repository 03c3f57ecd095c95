#include "node/links/rival_notices.hpp"

#include "base/hash.hpp"

namespace starling::node {
namespace {

constexpr std::size_t rival_notices_max = 64;  // a process that gets none greets again

NodeId alias_for(const gossip::Claim& claim) {
    NodeId alias;
    const Hash256 hash =
        Hasher("starling/v1/rival").add(claim.node.view()).add(claim.boot.value).finish();
    copy_into(alias.bytes, hash.view());
    return alias;
}

}  // namespace

// Without a link, or at the same address, the next connection of the link reaches the process.
void RivalNotices::notify(const gossip::Claim& claim, LinkId link, Effects& out) {
    const auto newer = gossip_.member(claim.node);
    if (!newer || !links_.is_up(claim.node) || *newer->addresses == claim.addresses) return;
    if (notices_.size() >= rival_notices_max) return;
    // Two processes with one boot number share an origin, which the other's writes would fork.
    const bool fetches = claim.boot < newer->boot();
    const auto [notice, is_new] =
        notices_.try_emplace(alias_for(claim), Notice{claim, link, fetches});
    notice->second.incoming = link;
    if (is_new && !dial_next(notice->first, notice->second, out)) notices_.erase(notice);
}

bool RivalNotices::dial_next(const NodeId& alias, Notice& notice, Effects& out) const {
    const auto member = gossip_.member(notice.claim.node);
    if (!member || notice.addresses_tried >= notice.claim.addresses.size()) return false;
    out.dial(alias, member->certificate->curve, links_.link_to(member->id),  // I2
             notice.claim.addresses[notice.addresses_tried++]);
    return true;
}

std::optional<NodeId> RivalNotices::alias_of(const NodeId& from, const FrameHeader& header) const {
    if (header.kind != Kind::heads && header.kind != Kind::batches) return std::nullopt;
    for (const auto& [alias, notice] : notices_) {
        const bool is_its = notice.claim.node == from && notice.incoming == header.link;
        if (is_its && notice.fetches && notice.due) return alias;
    }
    return std::nullopt;
}

void RivalNotices::on_event(const LinkEvent& event, Moment now, Effects& out) {
    const auto found = notices_.find(event.peer);
    if (found == notices_.end()) return;
    auto& [alias, notice] = *found;
    if (event.news == LinkNews::connected) {
        notice.connected = now.boot_time;
        notice.due = now.boot_time + (notice.fetches ? step : Duration{});
        out.send(alias, gossip_.hello());
        if (notice.fetches) store_.on_reconcile(alias, now, out);
    } else if (!notice.due && !dial_next(alias, notice, out)) {
        notices_.erase(found);
    }
}

// The last step is for the writes that the process makes while the notice is on its way.
void RivalNotices::on_tick(Moment now, Effects& out) {
    for (auto each = notices_.begin(); each != notices_.end();) {
        const auto current = each++;
        auto& [alias, notice] = *current;
        if (!notice.due || now.boot_time < *notice.due) continue;
        if (notice.is_sent || !gossip_.member(notice.claim.node)) {
            out.hang_up(alias);
            store_.on_peer_lost(alias);
            notices_.erase(current);
            continue;
        }
        notice.due = now.boot_time + step;
        const bool is_fetching = notice.fetches && store_.pulling() > 0;
        if (is_fetching && now.boot_time - notice.connected < fetch_max) continue;  // I3
        gossip_.send_cells_of(notice.claim.node, alias, now, out);
        notice.is_sent = true;
    }
}

std::optional<BootTime> RivalNotices::next_deadline() const {
    std::optional<BootTime> next;
    for (const auto& [alias, notice] : notices_) next = earlier(next, notice.due);
    return next;
}

}  // namespace starling::node
