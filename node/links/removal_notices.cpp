#include "node/links/removal_notices.hpp"

namespace starling::node {

void RemovalNotices::notify(const NodeId& removed, BootTime now, Effects& out) {
    const auto [attempt, is_new] = attempts_.try_emplace(removed, Attempt{now + period});
    if (is_new) dial_next(removed, attempt->second, out);  // I2
}

void RemovalNotices::dial_next(const NodeId& removed, Attempt& attempt, Effects& out) {
    const auto& former = gossip_.revocations().former();
    const auto found = former.find(removed);
    if (found == former.end()) return;
    const gossip::MemberView& member = found->second;
    if (attempt.addresses_tried >= member.addresses->size()) return;
    attempt.link = links_.next_id();
    out.dial(removed, member.certificate->curve, attempt.link,
             (*member.addresses)[attempt.addresses_tried++]);
}

void RemovalNotices::on_event(const LinkEvent& event, Effects& out) {
    const auto attempt = attempts_.find(event.peer);
    if (attempt == attempts_.end() || attempt->second.link != event.link) return;
    if (event.news != LinkNews::connected) return dial_next(event.peer, attempt->second, out);
    // Every connection begins with HELLO.  This one does not reveal whether the state has changed.
    gossip::Hello hello = gossip_.hello();
    hello.roots = {};
    out.send(event.peer, hello);
    out.send(event.peer, gossip_.revocations().notice_for(event.peer));
}

void RemovalNotices::on_tick(BootTime now, Effects& out) {
    std::erase_if(attempts_, [&](const auto& each) {
        if (now < each.second.until) return false;
        if (gossip_.is_removed(each.first)) out.hang_up(each.first);
        return true;
    });
}

std::optional<BootTime> RemovalNotices::next_deadline() const {
    std::optional<BootTime> next;
    for (const auto& [node, attempt] : attempts_) next = earlier(next, attempt.until);
    return next;
}

}  // namespace starling::node
