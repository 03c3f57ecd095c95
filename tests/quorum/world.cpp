#include "tests/quorum/world.hpp"

#include <algorithm>

namespace starling::quorum {
namespace {

using namespace std::chrono_literals;

NodeId node_id(std::size_t node) {
    NodeId id;
    id.bytes.fill(static_cast<std::uint8_t>(17 * node + 3));
    return id;
}

JournalId journal_id(std::size_t node) {
    JournalId id;
    id.bytes.fill(static_cast<std::uint8_t>(node + 1));
    return id;
}

std::string text_of(const Contents& contents) {
    const auto* value = std::get_if<Bytes>(&contents);
    return value == nullptr ? std::string() : std::string(starling::text_of(*value));
}

sim::Call call_of(const Asked& each) {
    sim::Call call;
    call.key = each.name;
    call.call_ns = each.began;
    call.value = each.token;
    call.kind = each.is_read ? sim::CallKind::read : sim::CallKind::write;
    const auto* put = std::get_if<Put>(&each.change);
    call.removes = put != nullptr && !put->value;
    if (put != nullptr && put->expected) {
        call.kind = sim::CallKind::cas;
        call.expected = is_removal(*put->expected) ? 0 : *put->expected;
    }
    const Finished& finished = each.finished;
    if (each.ended < 0 || finished.outcome == Outcome::unknown) return call;
    call.return_ns = each.ended;
    const bool applied = finished.outcome == Outcome::applied;
    call.outcome = applied ? sim::CallOutcome::applied : sim::CallOutcome::not_applied;
    if (applied && !each.is_read) {
        call.seen = call.removes ? sim::Seen{} : sim::Seen{finished.version, each.token};
    } else if (applied || finished.reason == Reason::version_mismatch) {
        const std::string value = text_of(finished.snapshot.contents);
        call.seen = value.empty() ? sim::Seen{} : sim::Seen{finished.version, value};
    }
    return call;
}

// One operation asked for twice: the first answer that says something is the call's.
void merge(sim::Call& call, const sim::Call& other) {
    const bool better = other.return_ns && (!call.return_ns || *other.return_ns < *call.return_ns);
    const std::int64_t began = std::min(call.call_ns, other.call_ns);
    if (better) call = other;
    call.call_ns = began;
}

}  // namespace

void DiskRecords::scan(Table table, const Visit& visit) const {
    for (const auto& [key, value] : records) {
        if (key.first == table) visit(key.second, value);
    }
}

std::optional<Bytes> DiskRecords::read(Table table, ByteView key) const {
    const auto found = records.find({table, copy_of(key)});
    if (found == records.end()) return std::nullopt;
    return found->second;
}

World::World(Shape shape) : rng(shape.seed), shape_(shape) {
    now.boot_time = BootTime{1000s};
    now.wall = WallTime{1700000000s};
    for (std::size_t node = 0; node < shape.nodes; ++node) hosts_.emplace_back();
    for (std::size_t node = 0; node < shape.nodes; ++node) {
        ids_.push_back(node_id(node));
        hosts_[node].journal = journal_id(node);
        if (node < shape.voters) voters_.push_back({ids_[node], hosts_[node].journal});
    }
    for (std::size_t node = 0; node < shape.nodes; ++node) restart(node);
}

Setup World::setup_of(std::size_t node) const {
    const Host& host = hosts_[node];
    return {{ids_[node], host.journal}, host.boot,       voters_, shape_.seed * 31 + node,
            limits::register_bytes,     shape_.seat_kept};
}

void World::restart(std::size_t node) {
    Host& host = hosts_[node];
    if (shape_.mutation != Mutation::same_boot || host.boot.value == 0) ++host.boot.value;
    host.core = std::make_unique<Registers>(setup_of(node), host.disk, now, out_);
    absorb(node);
}

void World::write(DiskRecords& disk, std::vector<Written>& batch) const {
    const auto is_seat = [](const Written& each) {
        return each.first == DiskRecords::Key{Table::meta, bytes_of(std::string(electorate_key))};
    };
    const bool keeps =
        shape_.mutation == Mutation::old_memory && std::ranges::any_of(batch, is_seat);
    for (auto& [key, value] : batch) {
        if (value) {
            disk.records[key] = *value;
        } else if (!keeps) {
            disk.records.erase(key);
        }
    }
}

void World::crash(std::size_t node, std::size_t synced_batches) {
    Host& host = hosts_[node];
    for (std::size_t i = 0; i < synced_batches && !host.batches.empty(); ++i) {
        write(host.disk, host.batches.front());
        host.batches.erase(host.batches.begin());
    }
    host.core.reset();
    host.batches.clear();
    host.held.clear();
    host.handed = host.durable = 0;
    if (shape_.mutation == Mutation::wiped_disk) host.disk.records.clear();
    if (shape_.mutation == Mutation::lost_ceiling) {
        // What an implementation without a ceiling would have: just what it accepted.
        std::uint64_t highest = 0;
        for (const auto& [where, visible] : visible_) {
            if (where.first.node == ids_[node]) highest = std::max(highest, visible.accepted.round);
        }
        Bytes ceiling;
        Writer writer(ceiling);
        writer.list(1);
        writer.uint(highest);
        host.disk.records[{Table::meta, bytes_of("promise_ceiling")}] = ceiling;
    }
}

void World::lose_disk(std::size_t node) {
    crash(node);
    hosts_[node].disk.records.clear();
    for (std::uint8_t& byte : hosts_[node].journal.bytes) byte += 16;
}

Ticket World::put(std::size_t node, std::optional<std::uint64_t> expected, const std::string& token,
                  Duration within) {
    Operation operation{core(node).next_id(), 0, Put{expected, bytes_of(token)}, false};
    return change(node, std::move(operation), within);
}

Ticket World::remove(std::size_t node, std::optional<std::uint64_t> expected, Duration within) {
    return change(node, {core(node).next_id(), 0, Put{expected, std::nullopt}, false, {}}, within);
}

Ticket World::change(std::size_t node, Operation operation, Duration within) {
    const Ticket ticket = ++tickets_;
    const auto* put = std::get_if<Put>(&operation.change);
    const bool writes = put != nullptr && put->value;
    const std::string token = writes ? std::string(starling::text_of(*put->value)) : "";
    asked[ticket] = {node, name,         operation.change, false, token, ++step_, -1,
                     {},   operation.id, operation.retried};
    core(node).change({ticket, name, std::move(operation), now.boot_time + within}, now, out_);
    absorb(node);
    return ticket;
}

Ticket World::read(std::size_t node, Duration within) {
    const Ticket ticket = ++tickets_;
    asked[ticket] = {node, name, Identity{}, true, "", ++step_, -1, {}, {}, false};
    core(node).read(ticket, name, now.boot_time + within, now, out_);
    absorb(node);
    return ticket;
}

Ticket World::settle(std::size_t node, const Receipt& receipt) {
    return change(node, {core(node).next_id(), 0, Settle{receipt}, false});
}

void World::on_reachable(std::size_t node, const std::vector<std::size_t>& alive) {
    std::vector<NodeId> ids;
    for (const std::size_t each : alive) ids.push_back(ids_[each]);
    core(node).on_reachable(ids);
}

Wishes World::wishes_of(std::size_t node) {
    Wishes own = wishes.value_or(Wishes{});
    std::erase_if(own.spares, [&](const NodeId& spare) {
        return core(node).electorate().seat_of(spare) != nullptr;
    });
    return own;
}

void World::spread_electorate(std::size_t from, std::size_t to) {
    if (!is_up(from)) return;
    const ElectorateNews news{core(from).electorate()};
    packets.push_back({ids_[from], ids_[to], ElectorateNews::kind, encoded(news)});
}

void World::deliver(std::size_t packet) {
    Packet taken = packets[packet];
    drop(packet);
    const std::size_t node = index(taken.to);
    if (!is_up(node)) return;
    if (shape_.mutation == Mutation::any_epoch) mutate_epoch(taken);
    dispatch(node, taken);
    absorb(node);
}

void World::drop(std::size_t packet) {
    std::swap(packets[packet], packets.back());
    packets.pop_back();
}

std::size_t World::index(const NodeId& node) const {
    return static_cast<std::size_t>(std::ranges::find(ids_, node) - ids_.begin());
}

// Hands the packet to the handler if it is a message of this type.
template <class Message, class Handle>
void World::hand(const Packet& packet, Handle handle) {
    if (packet.kind != Message::kind) return;
    const auto message = decoded<Message>(decoder_, packet.body);
    if (message) return handle(*message);
    violated("a frame of our own does not decode");
}

void World::dispatch(std::size_t node, const Packet& packet) {
    Registers& core = *hosts_[node].core;
    const NodeId& from = packet.from;
    hand<Prepare>(packet, [&](auto& message) { core.on_prepare(from, message, now, out_); });
    hand<Accept>(packet, [&](auto& message) { core.on_accept(from, message, now, out_); });
    hand<Read>(packet, [&](auto& message) { core.on_read(from, message, now, out_); });
    hand<Purge>(packet, [&](auto& message) { core.on_purge(from, message, now, out_); });
    hand<Promise>(packet, [&](auto& message) { core.on_promise(from, message, now, out_); });
    hand<Accepted>(packet, [&](auto& message) { core.on_accepted(from, message, now, out_); });
    hand<Conflict>(packet, [&](auto& message) { core.on_conflict(from, message, now, out_); });
    hand<ReadOk>(packet, [&](auto& message) { core.on_read_ok(from, message, now, out_); });
    hand<ElectorateNews>(packet,
                         [&](auto& message) { core.on_electorate(from, message, now, out_); });
    hand<Compare>(packet, [&](auto& message) { core.on_compare(from, message, now, out_); });
    hand<Compared>(packet, [&](auto& message) { core.on_compared(from, message, now, out_); });
    hand<Seats>(packet, [&](auto& message) { core.on_seats(from, message, now, out_); });
}

// Carries out what a step of a node wants done.
void World::absorb(std::size_t node) {
    Host& host = hosts_[node];
    if (!out_.stored().empty()) {
        auto& batch = host.batches.emplace_back();
        for (const Stored& stored : out_.stored()) {
            const DiskRecords::Key key{stored.table, copy_of(out_.view(stored.key))};
            batch.emplace_back(key, std::nullopt);
            if (!stored.erase) batch.back().second = copy_of(out_.view(stored.value));
        }
        ++host.handed;
    }
    for (const Outgoing& sent : out_.outgoing()) {
        const bool waits = sent.gate == Gate::durable && shape_.mutation != Mutation::lazy_sync;
        host.held.push_back({{ids_[node], sent.to, sent.kind, copy_of(out_.view(sent.body))},
                             waits ? host.handed : 0});
    }
    out_.clear();
    release(node);
    if (!host.core) return;
    take_results(node);
    look_at_electorate(node);
}

void World::release(std::size_t node) {
    Host& host = hosts_[node];
    std::vector<Held> kept;
    for (Held& held : host.held) {
        if (held.gate <= host.durable) {
            emit(std::move(held.packet));
        } else {
            kept.push_back(std::move(held));
        }
    }
    host.held = std::move(kept);
}

void World::emit(Packet packet) {
    if (shape_.mutation != Mutation::none) mutate(packet);
    look_at(packet);
    if (shape_.mutation == Mutation::unsettled && is_unsettled(packet)) return;
    packets.push_back(std::move(packet));
}

void World::sync(std::size_t node) {
    Host& host = hosts_[node];
    if (host.batches.empty()) return;
    write(host.disk, host.batches.front());
    host.batches.erase(host.batches.begin());
    ++host.durable;
    release(node);
}

void World::tick(std::size_t node) {
    if (!is_up(node)) return;
    if (wishes) core(node).wish(wishes_of(node));
    core(node).on_tick(now, out_);
    absorb(node);
}

void World::wait(Duration duration) {
    now.boot_time += duration;
    now.wall += duration;
    for (std::size_t node = 0; node < hosts_.size(); ++node) {
        tick(node);
        if (shape_.mutation == Mutation::old_memory) read_old_memory(node);
    }
}

void World::settle_down(const Allowed& allowed) {
    for (bool moved = true; moved;) {
        moved = false;
        for (std::size_t node = 0; node < hosts_.size(); ++node) {
            while (unsynced(node) > 0) sync(node);
        }
        for (std::size_t i = 0; i < packets.size(); ++i) {
            if (allowed && !allowed(packets[i])) continue;
            deliver(i);
            moved = true;
            break;
        }
    }
}

const Finished& World::finish(Ticket ticket, const Allowed& allowed) {
    settle_down(allowed);
    for (int i = 0; i < 100'000 && !ended(ticket); ++i) {
        wait(1ms);
        settle_down(allowed);
    }
    if (!ended(ticket)) violated("an operation never ended");
    return result(ticket);
}

void World::take_results(std::size_t node) {
    for (Finished& finished : core(node).take_finished()) {
        Asked& done = asked.at(finished.ticket);
        if (done.ended >= 0) violated("a ticket ended twice");
        done.finished = std::move(finished);
        done.ended = ++step_;
        check_result(done);
    }
}

sim::CallHistory World::history() const {
    std::map<OpId, sim::Call> writes;  // retries of an operation are one call
    sim::CallHistory history;
    for (const auto& [ticket, each] : asked) {
        const auto* put = std::get_if<Put>(&each.change);
        if (!each.is_read && put == nullptr) continue;
        sim::Call call = call_of(each);
        if (call.outcome == sim::CallOutcome::not_applied && !is_final(each)) {
            call.outcome = sim::CallOutcome::unknown;
            call.return_ns.reset();
            call.seen.reset();
        }
        call.client = std::to_string(ticket);
        if (each.is_read) {
            history.push_back(std::move(call));
            continue;
        }
        const auto [found, fresh] = writes.try_emplace(each.id, call);
        if (!fresh) merge(found->second, call);
    }
    for (auto& [id, call] : writes) history.push_back(std::move(call));
    return history;
}

// ---------------------------------------------------------------- what must never happen

void World::look_at(const Packet& packet) {
    if (packet.kind == Kind::accept) look_at_accept(packet);
    if (packet.kind == Kind::accepted) look_at_accepted(packet);
    if (packet.kind == Kind::promise) look_at_promise(packet);
    if (packet.kind == Kind::purge) look_at_purge(packet);
}

void World::look_at_accept(const Packet& packet) {
    const auto message = decoded<Accept>(decoder_, packet.body);
    if (!message) return violated("I5: an accept that its receiver refuses to read");
    const auto [found, fresh] = sent_.try_emplace({message->name, message->ballot}, message->state);
    if (!fresh && found->second != message->state) violated("I1: a ballot with two states");
    epochs_[{message->name, message->ballot}] = message->epoch;
    if (message->state.snapshot.version > message->ballot.round) violated("I5: version over round");
}

void World::look_at_accepted(const Packet& packet) {
    const auto message = decoded<Accepted>(decoder_, packet.body);
    const Host& host = hosts_[index(packet.from)];
    const auto record = host.disk.read(Table::registers, view_of(message->name));
    if (shape_.mutation != Mutation::lazy_sync && !record)
        violated("I3: a vote without its record");
    Visible& visible = visible_[{{packet.from, message->journal}, message->name}];
    visible.accepted = std::max(visible.accepted, message->ballot);
    const At at{message->name, message->ballot};
    accepted_by_[at].insert(packet.from);
    const auto sent = sent_.find(at);
    if (sent == sent_.end()) return violated("I1: a vote for what nobody sent");
    if (accepted_by_[at].size() != electorates_.at(epochs_.at(at)).majority()) return;
    on_chosen(message->name, message->ballot, sent->second);
}

void World::look_at_promise(const Packet& packet) {
    const auto message = decoded<Promise>(decoder_, packet.body);
    Visible& visible = visible_[{{packet.from, message->journal}, message->name}];
    const bool freed = message->accepted.is_zero() && visible.accepted <= purged_[message->name];
    if (freed) visible.accepted = {};
    if (message->accepted < visible.accepted && message->ballot > visible.promised) {
        violated("I2: an accepted ballot fell");
    }
    visible.promised = std::max(visible.promised, message->ballot);
}

void World::look_at_purge(const Packet& packet) {
    const auto message = decoded<Purge>(decoder_, packet.body);
    for (const auto& [freed, round] : message->names) {
        const Ballot ballot{round, packet.from, message->boot};
        purged_[freed] = std::max(purged_[freed], ballot);
        const auto votes = accepted_by_.find({freed, ballot});
        const auto gave_up = [&](const NodeId& voter) {
            return votes != accepted_by_.end() && votes->second.contains(voter);
        };
        if (!std::ranges::all_of(electorates_.at(message->epoch).seated(), gave_up)) {
            violated("a name is freed that not all voters gave up");
        }
    }
}

// I8
void World::look_at_electorate(std::size_t node) {
    const Electorate& known = core(node).electorate();
    const auto [found, fresh] = electorates_.try_emplace(known.epoch(), known);
    if (!fresh && found->second != known) violated("I8: two electorates of one epoch");
}

// I4: in the order of ballots the versions rise, and a version has one content.
void World::on_chosen(const std::string& where, const Ballot& ballot, const State& state) {
    if (state.snapshot.version == 0) return;  // nothing, yet or any more
    auto& chain = chosen_[where];
    const auto [found, fresh] = chain.try_emplace(ballot, state);
    if (!fresh) return;
    const Snapshot& snapshot = state.snapshot;
    const auto judge = [&](const Snapshot& lower, const Snapshot& higher) {
        if (lower.version > higher.version) violated("I4: a version fell");
        if (lower.version == higher.version && lower != higher) violated("I4: two contents");
    };
    if (found != chain.begin()) judge(std::prev(found)->second.snapshot, snapshot);
    if (std::next(found) != chain.end()) judge(snapshot, std::next(found)->second.snapshot);
    const std::string token = text_of(snapshot.contents);
    if (token.empty()) return;
    const auto [made, first] = version_of_.try_emplace(where + token, snapshot.version);
    if (!first && made->second != snapshot.version) violated("I7: applied twice");
    if (never_.contains(where + token)) violated("I7: not applied, and yet chosen");
}

// With several attempts at one operation, one that was not applied says nothing of the others,
// unless the register itself remembers the refusal.
bool World::is_final(const Asked& done) const {
    const auto same = [&](const auto& each) { return each.second.id == done.id; };
    if (std::ranges::count_if(asked, same) == 1) return true;
    const Reason reason = done.finished.reason;
    return reason == Reason::cancelled || (done.retried && reason == Reason::version_mismatch);
}

void World::check_result(const Asked& done) {
    const Finished& finished = done.finished;
    if (done.token.empty()) return;
    if (finished.outcome == Outcome::applied) {
        const auto [made, first] =
            version_of_.try_emplace(done.name + done.token, finished.version);
        if (!first && made->second != finished.version) violated("I7: applied twice");
    }
    if (finished.outcome != Outcome::not_applied || !is_final(done)) return;
    never_.insert(done.name + done.token);
    if (version_of_.contains(done.name + done.token)) violated("I7: applied, and said to be not");
}

}  // namespace starling::quorum
