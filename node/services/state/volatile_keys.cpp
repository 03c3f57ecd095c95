#include "node/services/state/volatile_keys.hpp"

#include "base/blob_ref.hpp"
#include "base/hash.hpp"
#include "base/value_codec.hpp"
#include "crdt/operation.hpp"
#include "node/kit/far_members.hpp"
#include "node/services/state/expiry.hpp"
#include "node/services/state/state_values.hpp"

#include <algorithm>
#include <iterator>
#include <tuple>

namespace starling::node {
namespace {

// Nodes that could not hear each other may together have written more than each one may.
constexpr std::size_t volatile_rows_max = 4 * volatile_keys_max;

Error volatile_refusal(const std::string& key, const std::string& what, std::string hint) {
    return {ErrorCode::invalid, "invalid", "'" + key + "' is a volatile key, " + what,
            std::move(hint), Changed::no};
}

std::optional<Error> fault_in_volatile_step(const WriteStep& step) {
    if (step.action != WriteAction::put || step.type != KeyType::last_writer) {
        Error error =
            volatile_refusal(step.key, "which can only be set",
                             "set the whole value; it ends by itself with the prefix's ttl");
        if (accumulates(step)) error.name = "type_mismatch";
        return error;
    }
    if (step.if_version || step.condition || step.derived) {
        return volatile_refusal(step.key, "so a write cannot depend on its value",
                                "omit the condition, or use a strict key");
    }
    if (step.ttl) return volatile_refusal(step.key, "whose ttl the policy sets", "omit the ttl");
    const auto operation = crdt::Operation::assign(step.key, value_bytes(step.value));
    if (operation.value.size() > volatile_value_bytes || has_blob_marker(operation.value)) {
        return Error{ErrorCode::invalid, "value_too_long",
                     "'" + step.key + "' is a volatile key, so its value has at most 1 KiB",
                     "store it under a prefix that is not volatile", Changed::no};
    }
    const auto checked = crdt::checked(operation);
    return checked ? std::nullopt : std::optional(checked.error());
}

template <class Authored>
bool has_short_texts(const Authored& each) {
    return std::max({each.agent.size(), each.reason.size(), each.trace.size()}) <=
           limits::name_bytes;
}

bool is_sound_row(const VolatileRow& row) {
    return crdt::is_key(row.key) && row.value.size() <= volatile_value_bytes &&
           value_from(row.value) && !has_blob_marker(row.value) && has_short_texts(row) &&
           row.number < volatile_counters && row.left > Duration{} && row.time < ~0ULL / 2;
}

}  // namespace

bool VolatileKeys::concerns(const WriteAsk& ask) const {
    return std::ranges::any_of(ask.steps, [&](const WriteStep& step) {
        return step.action != WriteAction::publish &&
               !is_persistent(rules_.policy().storage_of(step.key));
    });
}

std::optional<Error> VolatileKeys::refusal_of(const WriteAsk& ask) const {
    std::size_t added = 0;
    for (const WriteStep& step : ask.steps) {
        if (step.action == WriteAction::publish ||
            is_persistent(rules_.policy().storage_of(step.key))) {
            return Error{ErrorCode::invalid, "invalid",
                         "a write of volatile keys cannot include '" + step.key + "'",
                         "write the volatile keys separately", Changed::no};
        }
        if (auto fault = fault_in_volatile_step(step)) return fault;
        if (auto fault = rules_.fault_in(Governed::records, step.key, step.value)) return fault;
        if (!table_.contains(step.key)) ++added;
    }
    const std::string& key = ask.steps.front().key;
    if (ask.options.copies > 1) {
        return volatile_refusal(key, "which no node stores on its disk", "omit the copies");
    }
    if (!has_short_texts(ask.options)) {
        return Error{ErrorCode::invalid, "invalid", "the agent, reason or trace is too long",
                     "use at most 256 bytes for each", Changed::no};
    }
    if (table_.size() + added <= volatile_keys_max) return std::nullopt;
    return Error{ErrorCode::overloaded, "overloaded", "this node holds 16,384 volatile keys",
                 "use fewer keys or a shorter ttl", Changed::no};
}

// No node has the write on its disk, so it has no copies.
void VolatileKeys::answer(CallId call, std::uint64_t number, const Turn& turn) const {
    turn.out.answer(
        call, Ok{Written{version_text({{gossip_.id(), boot_}, volatile_counters + number}), 0}});
}

bool VolatileKeys::answers_repeat(CallId call, const WriteAsk& ask, const Turn& turn) {
    if (ask.options.id.empty()) return false;
    Hasher name("starling/volatile-id");
    Hasher values("starling/volatile-values");
    name.add(ask.options.id);
    for (const WriteStep& step : ask.steps) {
        name.add(step.key);
        values.add(ByteView(value_bytes(step.value)));
    }
    const std::uint64_t contents = values.finish().prefix();
    const std::uint64_t key = name.finish().prefix();
    const auto first = ids_.find(key);
    if (!first) {
        const auto since =
            std::chrono::ceil<std::chrono::milliseconds>(turn.now.boot_time - BootTime{});
        ids_.add({key,
                  contents,
                  {{}, written_ + ask.steps.size()},
                  static_cast<std::uint64_t>(since.count())});
    } else if (first->imprint == contents) {
        answer(call, first->version.counter, turn);
    } else {
        turn.out.answer(call, Failed{{ErrorCode::conflict, "id_differs",
                                      "this id was used for a write with other contents",
                                      "give each write its own id", Changed::no}});
    }
    return first.has_value();
}

std::optional<BootTime> VolatileKeys::next_id_expiry() const {
    const auto oldest = ids_.oldest();
    if (!oldest) return std::nullopt;
    const std::chrono::milliseconds since{static_cast<std::int64_t>(oldest->since_ms)};
    return BootTime{} + since + crdt::GivenIds::kept_for;
}

void VolatileKeys::write(CallId call, const WriteAsk& ask, const Turn& turn) {
    if (auto fault = refusal_of(ask)) return turn.out.answer(call, Failed{std::move(*fault)});
    if (answers_repeat(call, ask, turn)) return;
    const WriteOptions& options = ask.options;
    const bool spreads = !reaches_all(turn);
    if (spreads) spread_own_rows(turn);
    for (const WriteStep& step : ask.steps) {
        std::uint64_t time = clock_.tick(turn.now.mesh_time()).packed;
        const auto known = table_.find(step.key);
        if (known != table_.end()) time = std::max(time, known->second.row.time + 1);
        const Duration ttl = *rules_.policy().ttl_of(step.key);
        writes_until_ = std::max(writes_until_, turn.now.boot_time + ttl);
        store({step.key, value_bytes(step.value), gossip_.id(), boot_, ++written_, time,
               options.agent, options.reason, options.trace, ttl, spreads},
              gossip_.id(), turn);
    }
    if (!spreads) unspread_until_ = writes_until_;
    const crdt::Origin own{gossip_.id(), boot_};
    const WallTime expires = turn.now.mesh_time() + (writes_until_ - turn.now.boot_time);
    order_.on_write(own, {written_, writes_until_, wall_ms(expires)}, spreads);  // I4
    for (auto& [node, peer] : peers_) peer.owed_marks.insert(own);
    answer(call, written_, turn);
}

// A mark that is passed on also stands for the earlier writes, so those must take the same way.
void VolatileKeys::spread_own_rows(const Turn& turn) {
    if (turn.now.boot_time >= std::exchange(unspread_until_, {})) return;
    for (auto& [key, held] : table_) {
        if (held.row.node != gossip_.id() || std::exchange(held.row.spreads, true)) continue;
        pass_on(held.row, gossip_.id(), turn);
    }
}

crdt::View VolatileKeys::shown(const Held& held) {
    const VolatileRow& row = held.row;
    crdt::View view;
    view.key = row.key;
    view.type = crdt::Type::lww;
    view.value = row.value;
    view.version = {{row.node, row.boot}, volatile_counters + row.number};
    view.time = {row.time};
    view.author = {row.agent, row.reason, row.trace};
    view.expires_ms = held.expires_ms;
    return view;
}

crdt::Change VolatileKeys::change_of(const Held& held) const {
    crdt::View view = shown(held);
    crdt::Change change;
    change.key = std::move(view.key);
    change.type = view.type;
    change.after = std::move(view.value);
    change.version = view.version;
    change.time = view.time;
    change.author = std::move(view.author);
    change.cause = held.row.node == gossip_.id() ? crdt::Cause::write : crdt::Cause::remote;
    change.ends_batch = true;
    change.expires_ms = view.expires_ms;
    return change;
}

void VolatileKeys::store(VolatileRow row, const NodeId& from, const Turn& turn) {
    Held& held = table_[row.key];
    held.until = turn.now.boot_time + row.left;
    held.expires_ms = wall_ms(turn.now.mesh_time() + row.left);
    held.row = std::move(row);
    expiries_.set(held.row.key, held.until);
    changes_.push_back(change_of(held));
    pass_on(held.row, from, turn);
}

void VolatileKeys::pass_on(const VolatileRow& row, const NodeId& from, const Turn& turn) {
    const bool is_own = from == gossip_.id();
    if (!is_own && !row.spreads) return;
    for (auto& [node, peer] : peers_) {
        if (node == from || node == row.node) continue;
        if (is_own || std::ranges::binary_search(turn.neighbours, node)) peer.owe(row.key);
    }
}

std::vector<crdt::View> VolatileKeys::read(const std::string& key, BootTime now) const {
    const auto found = table_.find(key);
    if (found == table_.end() || found->second.until <= now) return {};
    return {shown(found->second)};
}

std::size_t VolatileKeys::count(const std::string& prefix) const {
    return static_cast<std::size_t>(
        std::distance(table_.lower_bound(prefix), table_.lower_bound(prefix + '\xff')));
}

std::vector<crdt::View> VolatileKeys::merged(std::vector<crdt::View> stored, const ListAsk& range,
                                             BootTime now) const {
    std::vector<crdt::View> views;
    const auto collect = [&](auto each, auto end) {
        for (; each != end && views.size() < range.max; ++each) {
            if (!each->first.starts_with(range.prefix)) break;
            if (each->second.until > now) views.push_back(shown(each->second));
        }
    };
    if (range.reverse) {
        const std::string end = range.prefix + '\xff';
        const auto from =
            table_.lower_bound(range.after.empty() ? end : std::min(end, range.after));
        collect(std::make_reverse_iterator(from), table_.rend());
    } else {
        const bool is_inside = range.after >= range.prefix;
        collect(is_inside ? table_.upper_bound(range.after) : table_.lower_bound(range.prefix),
                table_.end());
    }
    if (views.empty()) return stored;
    const auto precedes = [&](const std::string& one, const std::string& other) {
        return range.reverse ? other < one : one < other;
    };
    // Beyond the end of a full page, its source may have more keys.
    std::vector<std::string> ends;
    if (views.size() >= range.max) ends.push_back(views.back().key);
    if (stored.size() >= range.max) ends.push_back(stored.back().key);
    std::ranges::move(stored, std::back_inserter(views));
    std::ranges::stable_sort(views, precedes, &crdt::View::key);
    for (const std::string& end : ends) {
        std::erase_if(views, [&](const crdt::View& view) { return precedes(end, view.key); });
    }
    return views;
}

void VolatileKeys::on(const NodeId& from, const VolatileRows& frame, const Turn& turn) {
    Inflow& inflow = inflows_[from];
    const bool lacks_rule = std::ranges::any_of(frame.rows, [&](const VolatileRow& row) {
        return is_persistent(rules_.policy().storage_of(row.key));
    });
    // The report of a gap can be lost too, so it stands until the sender starts again from 1.
    const bool has_gap = inflow.has_missed || frame.sequence != inflow.sequence + 1;
    inflow = {frame.sequence, lacks_rule || (has_gap && frame.sequence != 1)};
    // Without an acknowledgement the sender probes after a second, which gives the policy time.
    if (frame.rows.empty() || (frame.sequence % 2 == 0 && !lacks_rule)) {
        turn.out.send(from, VolatileAck{frame.sequence, inflow.has_missed});
    }
    for (const VolatileRow& row : frame.rows) take_row(row, from, turn);
    if (inflow.has_missed) return;
    for (const VolatileMark& mark : frame.marks) take_mark(mark, from, turn);
}

void VolatileKeys::take_row(VolatileRow row, const NodeId& from, const Turn& turn) {
    if (is_persistent(rules_.policy().storage_of(row.key)) || !is_sound_row(row)) return;
    order_.on_row({row.node, row.boot}, turn.now.boot_time);
    const auto known = table_.find(row.key);
    if (known == table_.end() && table_.size() >= volatile_rows_max) {
        if (turn.now.boot_time < warn_at_) return;
        warn_at_ = turn.now.boot_time + std::chrono::minutes{1};
        return turn.out.trace(Event::volatile_full, table_.size());
    }
    const auto order = [](const VolatileRow& each) { return std::tie(each.time, each.node); };
    if (known != table_.end() && order(row) <= order(known->second.row)) {  // I2
        VolatileRow& kept = known->second.row;
        if (row.spreads && !std::exchange(kept.spreads, true)) pass_on(kept, from, turn);
        return;
    }
    row.left = std::min(row.left, *rules_.policy().ttl_of(row.key));
    store(std::move(row), from, turn);
}

void VolatileKeys::take_mark(const VolatileMark& mark, const NodeId& from, const Turn& turn) {
    const crdt::Origin origin{mark.node, mark.boot};
    const BootTime until = turn.now.boot_time + std::min<Duration>(mark.left, 2 * key_ttl_max);
    if (!order_.reach(origin, {mark.number, until, mark.spreads}) || !mark.spreads) return;
    for (auto& [node, peer] : peers_) {
        if (node != from && node != mark.node && peer.is_neighbour) peer.owed_marks.insert(origin);
    }
}

void VolatileKeys::on(const NodeId& from, const VolatileAck& ack, const Turn& /*turn*/) {
    const auto found = peers_.find(from);
    if (found == peers_.end() || ack.sequence > found->second.sent) return;
    VolatilePeer& peer = found->second;
    peer.acknowledged = std::max(peer.acknowledged, ack.sequence);
    if (!ack.has_missed) return;
    peer.sent = peer.acknowledged = 0;
    owe_all(peer);
}

void VolatileKeys::on_member(const gossip::MemberChange& change) {
    if (!change.restarted && !gossip::is_end(change.to)) return;
    peers_.erase(change.node);
    inflows_.erase(change.node);
}

const std::vector<NodeId>& VolatileKeys::readers() {
    // With a map, each copy would cross the same hops again.
    const std::uint64_t root = gossip_.paths().has_map ? 0 : gossip_.roots().table;
    if (std::exchange(readers_of_, root) == root) return readers_;
    readers_.clear();
    if (!gossip_.paths().has_map && gossip_.alive_count() <= direct_members_max) {
        readers_ = live_peers(gossip_);
    }
    return readers_;
}

bool VolatileKeys::reaches_all(const Turn& turn) {
    return readers().size() + 1 >= gossip_.alive_count() && !gossip_.accuses_anybody() &&
           std::ranges::includes(turn.links, readers_);
}

void VolatileKeys::owe_all(VolatilePeer& peer) const {
    peer.round.clear();  // its marks would stand for rows that the peer has missed
    peer.round_marks.clear();
    for (const auto& [key, held] : table_) {
        if (peer.is_neighbour || held.row.node == gossip_.id()) peer.owe(key);
    }
    for (const auto& [origin, reached] : order_.reached()) {
        if (peer.is_neighbour || origin.node == gossip_.id()) peer.owed_marks.insert(origin);
    }
}

void VolatileKeys::update_peers(const Turn& turn) {
    if (table_.empty() && order_.reached().empty()) return peers_.clear();
    const bool writes = turn.now.boot_time < writes_until_;
    std::vector<NodeId> nodes;
    std::ranges::set_union(turn.neighbours, writes ? std::span(readers()) : turn.neighbours,
                           std::back_inserter(nodes));
    std::erase_if(peers_,
                  [&](const auto& each) { return !std::ranges::binary_search(nodes, each.first); });
    for (const NodeId& node : nodes) {
        const auto [peer, is_new] = peers_.try_emplace(node);
        const bool is_neighbour = std::ranges::binary_search(turn.neighbours, node);
        const bool was_neighbour = std::exchange(peer->second.is_neighbour, is_neighbour);
        if (is_new || (is_neighbour && !was_neighbour)) owe_all(peer->second);
    }
}

void VolatileKeys::begin_round(VolatilePeer& peer, BootTime now) const {
    peer.round = std::exchange(peer.owed, {});
    for (const crdt::Origin& origin : std::exchange(peer.owed_marks, {})) {
        const auto found = order_.reached().find(origin);
        if (found == order_.reached().end()) continue;
        const crdt::VolatileOrder::Reached& reached = found->second;
        if (reached.number == 0 || reached.until <= now) continue;
        peer.round_marks.push_back(
            {origin.node, origin.boot, reached.number, reached.until - now, reached.spreads});
    }
}

void VolatileKeys::send_owed(const NodeId& node, VolatilePeer& peer, const Turn& turn) const {
    const BootTime now = turn.now.boot_time;
    while (peer.has_room()) {
        if (!peer.is_in_round()) begin_round(peer, now);
        if (!peer.is_in_round()) break;
        VolatileRows frame{++peer.sent, {}};
        while (!peer.round.empty() && frame.rows.size() < volatile_rows_per_frame) {
            const Held& held = table_.at(peer.round.extract(peer.round.begin()).value());
            frame.rows.emplace_back(held.row).left = held.until - now;  // I3
        }
        while (peer.round.empty() && !peer.round_marks.empty() &&
               frame.marks.size() < volatile_rows_per_frame) {
            frame.marks.push_back(peer.round_marks.back());
            peer.round_marks.pop_back();
        }
        turn.out.send(node, frame);
        peer.sent_at = now;
    }
    if (const auto due = peer.probe_at(); due && now >= *due) {
        turn.out.send(node, VolatileRows{++peer.sent, {}});
        peer.sent_at = now;
    }
}

void VolatileKeys::follow_policy(BootTime now) {
    if (std::exchange(policy_version_, rules_.version()) == rules_.version()) return;
    for (const auto& [key, held] : table_) {
        if (is_persistent(rules_.policy().storage_of(key))) expiries_.set(key, now);
    }
}

std::vector<crdt::Change> VolatileKeys::on_tick(const Turn& turn) {
    follow_policy(turn.now.boot_time);
    while (const auto key = expiries_.take_due(turn.now.boot_time)) {
        crdt::Change& change = changes_.emplace_back(change_of(table_.at(*key)));
        change.before = std::exchange(change.after, std::nullopt);
        change.expired = true;
        table_.erase(*key);
        for (auto& [node, peer] : peers_) {
            peer.owed.erase(*key);
            peer.round.erase(*key);
        }
    }
    for (std::size_t count = 0; count < crdt::GivenIds::expired_at_once; ++count) {
        if (next_id_expiry().value_or(BootTime::max()) > turn.now.boot_time) break;
        ids_.erase(ids_.oldest().value().name);
    }
    update_peers(turn);
    for (auto& [node, peer] : peers_) send_owed(node, peer, turn);
    return std::exchange(changes_, {});
}

std::optional<BootTime> VolatileKeys::next_deadline() const {
    if (!changes_.empty()) return BootTime{};
    std::optional<BootTime> next = earlier(expiries_.next(), next_id_expiry());
    for (const auto& [node, peer] : peers_) next = earlier(next, peer.probe_at());
    return next;
}

}  // namespace starling::node
