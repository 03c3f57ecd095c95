#include "node/services/state/turn_home.hpp"

#include <algorithm>

namespace starling::node {

// The key's own rows are preferred, so that a node which lags elsewhere need not catch up. But the
// rows of a counter or set do not name its deletes, and a purged delete leaves no row.
TurnTold KeyPositions::told(const std::string& key, const TurnTicket& ticket, TurnStep step,
                            const Turn& turn) {
    const crdt::Values& values = store_.values(key, turn.out);
    std::vector<crdt::Dot> dots;
    bool is_register = true;
    values.each_key_from({key, crdt::Type::any, {}}, [&](const crdt::SlotKey& slot) {
        if (slot.key != key) return false;
        is_register = crdt::is_register(slot.type);
        std::ranges::copy(values.dots_of(slot), std::back_inserter(dots));
        return is_register;
    });
    const bool has_few = !dots.empty() && is_register && dots.size() <= limits::position_dots;
    return {key, ticket, step, has_few ? position_of(dots) : position_.stored_here(turn),
            dots.empty()};
}

bool KeyPositions::is_absent(const std::string& key, const Turn& turn) {
    bool is_absent = true;
    const auto look = [&](const crdt::SlotKey& slot) {
        is_absent = slot.key != key;
        return false;
    };
    store_.values(key, turn.out).each_key_from({key, crdt::Type::any, {}}, look);
    return is_absent;
}

bool KeyPositions::has_reached(const TurnTold& told, const NodeId& sender, BootTime since,
                               const Turn& turn) {
    return position_.seek(told.position, {&sender, 1}, since, turn);
}

void TurnHome::on_wanted(const NodeId& from, const TurnWanted& frame, const Turn& turn) {
    // A node that has just started may lack the last writes, so it lets another one be the home.
    if (!store_.has_caught_up() && from != gossip_.id()) return;
    Queue& queue = queues_[frame.key];
    const auto known = std::ranges::find_if(
        queue, [&](const Asker& each) { return each.node == from && each.ticket == frame.ticket; });
    if (known == queue.end()) return queue.push_back({from, frame.ticket, turn.now.boot_time});
    known->heard = turn.now.boot_time;
    if (!known->given_at)
        routes_.send(from, TurnTold{frame.key, frame.ticket, TurnStep::queued}, turn);
}

void TurnHome::on_returned(const NodeId& from, const TurnTold& frame, const Turn& turn) {
    const auto queue = queues_.find(frame.key);
    if (queue == queues_.end()) return;
    for (Asker& asker : queue->second) {
        if (asker.node != from || asker.ticket != frame.ticket) continue;
        asker.heard = turn.now.boot_time;
        if (asker.returned) continue;
        asker.returned = frame;
        asker.returned_at = turn.now.boot_time;
    }
}

void TurnHome::on_tick(const Turn& turn) {
    due_.reset();
    for (auto each = queues_.begin(); each != queues_.end();) {
        advance(each->first, each->second, turn);
        each = each->second.empty() ? queues_.erase(each) : std::next(each);
    }
}

void TurnHome::advance(const std::string& key, Queue& queue, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    std::erase_if(queue, [&](const Asker& each) {
        const bool is_here = each.node == gossip_.id();
        if (!is_here && !gossip_.is_alive(each.node)) return true;  // I2
        if (now - each.heard > turn_repeat && now - each.heard > turn_silence(gossip_)) return true;
        if (!each.returned) return false;
        return !each.given_at ||
               positions_.has_reached(*each.returned, routes_.hop_to(each.node, now),
                                      each.returned_at, turn);  // I1
    });
    if (queue.empty()) return;
    Asker& first = queue.front();
    if (!first.given_at || now >= *first.given_at + turn_repeat) {
        first.given_at = now;
        routes_.send(first.node, positions_.told(key, first.ticket, TurnStep::given, turn), turn);
    }
    due_ =
        earlier(due_, first.returned ? now + Position::asks_after : *first.given_at + turn_repeat);
}

}  // namespace starling::node
