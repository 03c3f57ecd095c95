#include "node/services/groups/delivery/group_source.hpp"

#include "node/kit/far_members.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr Duration peer_awaited = std::chrono::seconds{5};
constexpr Duration peer_polled_every = std::chrono::milliseconds{100};

}  // namespace

void GroupSource::begin(const GroupRecord& record) {
    type_ = record.type;
    reset_ = record.reset;
    leave_peer(Mode::own);
}

void GroupSource::leave_peer(Mode next) {
    mode_ = next;
    peer_ = {};
    reads_.clear();
    is_peer_lost_ = has_page_pending_ = is_paused_ = false;
}

void GroupSource::ask_peers(const Turn& turn) {
    std::vector<NodeId> peers = links_then_far(context_.gossip, turn);
    peers.resize(std::min(peers.size(), far_wave_size));
    mode_ = Mode::asking;
    question_ = ++context_.last_question;
    awaited_ = {peers.begin(), peers.end()};
    until_ = turn.now.boot_time + peer_awaited;
    turn.out.send_all(peers, GroupLogWanted{question_, group_});
}

bool GroupSource::on_tick(const Owed& owed, bool is_idle, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    const std::uint64_t own = owed(own_losses());
    if (is_borrowing()) {
        const bool is_lost =
            is_peer_lost_ || (!reads_.empty() && now >= reads_.begin()->second.until);
        // If this node still has losses after the peer's last event, the peer lacks them too.
        const bool is_through = is_idle && owed(peer_.losses) == 0;
        if (own > 0 && !is_lost && !is_through) return false;
        leave_peer(own > 0 && !is_lost ? Mode::reporting : Mode::own);
        if (own > 0 && is_lost) ask_peers(turn);
        return true;
    }
    if (own == 0) leave_peer(Mode::own);
    if (own > 0 && mode_ == Mode::own) ask_peers(turn);
    if (mode_ != Mode::asking || (!awaited_.empty() && now < until_)) return false;
    if (peer_.id.is_zero() || owed(peer_.losses) >= own) {
        leave_peer(Mode::reporting);
        return false;
    }
    mode_ = Mode::borrowing;
    turn.out.trace(Event::log_borrowed, short_hash(view_of(group_), 0), peer_.id.prefix(),
                   own - owed(peer_.losses));
    return true;
}

GroupSource::Peer GroupSource::peer_in(const NodeId& from, const GroupLogGiven& given) const {
    Peer peer{from, given.boot, given.end, given.mixed_end};
    if (given.lost.reset == reset_) peer.losses = given.lost.losses;
    std::erase_if(peer.losses, [](const Loss& loss) { return loss.slot >= group_slots; });
    return peer;
}

std::optional<std::uint64_t> GroupSource::on_given(const NodeId& from, const GroupLogGiven& given,
                                                   const Owed& owed) {
    if (mode_ == Mode::asking && given.question == question_ && awaited_.erase(from) > 0) {
        Peer peer = peer_in(from, given);
        const bool is_better = peer_.id.is_zero() || owed(peer.losses) < owed(peer_.losses);
        if (given.is_whole && is_better) peer_ = std::move(peer);
        return std::nullopt;
    }
    const auto read = reads_.find(given.question);
    if (read == reads_.end() || from != peer_.id) return std::nullopt;
    is_peer_lost_ = is_peer_lost_ || given.boot != peer_.boot || !given.is_whole;  // I2
    if (is_peer_lost_) return std::nullopt;
    peer_ = peer_in(from, given);
    const std::uint64_t tag = reads_.extract(read).mapped().tag;
    if (tag == feed_tag) has_page_pending_ = false;
    return tag;
}

void GroupSource::request(std::uint64_t tag, std::uint64_t from, std::uint64_t end,
                          const Turn& turn) {
    const std::uint64_t question = ++context_.last_question;
    reads_[question] = {tag, turn.now.boot_time + peer_awaited};
    turn.out.send(peer_.id, GroupLogWanted{question, group_, type_, from, end});
}

void GroupSource::read(std::uint64_t tag, std::uint64_t number, const Turn& turn) {
    if (is_borrowing() && number != UINT64_MAX) return request(tag, number, number + 1, turn);
    const Bytes key = crdt::key_of(number);
    turn.out.fetch(tag, Table::events, key, key);
}

void GroupSource::read_on(std::uint64_t cursor, const Turn& turn) {
    if (!is_borrowing() || has_page_pending_) return;
    if ((is_paused_ || cursor >= peer_.end) && turn.now.boot_time < polls_) return;
    has_page_pending_ = true;
    is_paused_ = false;
    page_from_ = cursor;
    polls_ = turn.now.boot_time + peer_polled_every;
    request(feed_tag, cursor, UINT64_MAX, turn);
}

void GroupSource::pause(BootTime now) {
    is_paused_ = true;
    polls_ = now + peer_polled_every;
}

std::optional<BootTime> GroupSource::next_deadline() const {
    if (mode_ == Mode::asking) return until_;
    if (!is_borrowing()) return std::nullopt;
    const auto silent = reads_.empty() ? std::nullopt : std::optional(reads_.begin()->second.until);
    return has_page_pending_ ? silent : earlier(silent, polls_);
}

}  // namespace starling::node
