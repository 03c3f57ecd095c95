#include "quorum/acceptor.hpp"

#include "base/assert.hpp"
#include "base/buggify.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "quorum/acceptor_records.hpp"
#include "quorum/freeing.hpp"
#include "quorum/names.hpp"
#include "quorum/past_decisions.hpp"
#include "quorum/record.hpp"

#include <algorithm>
#include <bit>
#include <utility>
#include <variant>

namespace starling::quorum {
namespace {

// What a record takes besides its name and its state.
constexpr std::uint64_t record_bytes = 512;

// Above the floor, so that a fresh register begins above it with its versions (state.hpp, I1).
constexpr std::uint64_t room_above_floor = limits::register_window - 1;

// The age of a decision survives restarts of its voters, so it comes from the wall clock.
Duration known_for(const State& state, WallTime now) {
    if (!std::holds_alternative<Decision>(state.snapshot.contents)) return {};
    const Duration age = now.time_since_epoch() - std::chrono::milliseconds{state.snapshot.wall_ms};
    return std::clamp(age, Duration{}, limits::decision_kept);
}

// Encodes as a StoredRegister.
struct Keeping {
    const Ballot& accepted;
    const State& state;

    void encode(Writer& out) const {
        out.list(2);
        accepted.encode(out);
        state.encode(out);
    }
};

}  // namespace

JournalId memory_in(const RecordSource& records, const JournalId& journal) {
    const auto value = records.read(Table::meta, view_of(memory_key));
    if (!value) return journal;
    Decoder decoder;
    return decoded<Memory>(decoder, *value).value_or(Memory{}).id;
}

Acceptor::Acceptor(const Voter& self, const RecordSource& records, Moment now, Effects& out,
                   std::uint64_t bytes_max)
    : self_(self), room_(bytes_max) {
    if (const auto value = records.read(Table::meta, view_of(promise_ceiling_key))) {
        const auto ceiling = decoded<Ceiling>(decoder_, *value);
        if (!ceiling) ++damaged_;
        ceiling_ = ceiling.value_or(Ceiling{}).round;
    }
    if (const auto value = records.read(Table::meta, view_of(freed_floor_key))) {
        const auto freed = decoded<FreedFloor>(decoder_, *value);
        if (!freed) ++damaged_;
        floor_ = freed.value_or(FreedFloor{}).floor;
    }
    if (const auto value = records.read(Table::meta, view_of(memory_key))) {
        const auto memory = decoded<Memory>(decoder_, *value);
        if (!memory) ++damaged_;
        results_.begin_above(memory.value_or(Memory{}).round);
    }
    std::uint64_t cached = 0;
    records.scan(Table::registers, [&](ByteView key, ByteView value) {
        load(key, value, now);
        const std::string name(text_of(key));
        const std::size_t bytes = movable_bytes(name);
        if (bytes <= IdleValues::value_bytes_min) return;
        cached += bytes;
        if (cached > IdleValues::cache_bytes) leave_on_disk(name);
    });
    if (STARLING_MUTANT(3, ceiling_ > 0, false)) restart_floor_ = Ballot::top_of(ceiling_);  // I2
    if (damaged_ > 0) out.trace(Event::records_damaged, damaged_);
}

// I9
Acceptor::Acceptor(const Voter& self, const Handover& handed, Effects& out, std::uint64_t bytes_max)
    : self_(self),
      room_(bytes_max),
      highest_round_(handed.round),
      floor_(STARLING_MUTANT(142, handed.floor, Forgotten{})),
      ceiling_(handed.ceiling) {
    results_.begin_above(handed.round);
    out.persist(Table::meta, view_of(promise_ceiling_key), Ceiling{ceiling_});
    out.persist(Table::meta, view_of(freed_floor_key), FreedFloor{floor_});
    out.persist(Table::meta, view_of(memory_key), Memory{self.journal, handed.round});
}

Handover Acceptor::handover() const {
    return {false, floor_, ceiling_, highest_round_};
}

void Acceptor::load(ByteView key, ByteView value, Moment now) {
    if (text_of(key).starts_with(kept_result_prefix)) {
        if (!results_.load(value, now.boot_time)) ++damaged_;
        return;
    }
    auto kept = decoded<StoredRegister>(decoder_, value);
    if (!kept || kept->accepted.round > ceiling_) {
        ++damaged_;
        return;
    }
    highest_round_ = std::max(highest_round_, kept->accepted.round);
    results_.note_restart(std::string(text_of(key)), kept->state);
    const BootTime known = now.boot_time - known_for(kept->state, now.wall);
    Record record{kept->accepted,         kept->accepted, false,
                  std::move(kept->state), now.boot_time,  known};
    count_bytes(text_of(key), record, record_bytes + key.size() + value.size());
    records_.emplace(text_of(key), std::move(record));
}

void Acceptor::erase(Effects& out) const {
    for (const auto& [name, record] : records_) out.erase(Table::registers, view_of(name));
    results_.erase(out);
    out.erase(Table::meta, view_of(promise_ceiling_key));
    out.erase(Table::meta, view_of(freed_floor_key));
    out.erase(Table::meta, view_of(memory_key));
}

// The records of strict keys stay, because listings and the rules look into them.
std::size_t Acceptor::movable_bytes(const std::string& name) const {
    const auto found = records_.find(name);
    if (found == records_.end()) return 0;
    const auto* value = std::get_if<Bytes>(&found->second.state.snapshot.contents);
    return value == nullptr || quorum::Record::has_author(*value) ? 0 : value->size();
}

void Acceptor::leave_on_disk(const std::string& name) {
    if (movable_bytes(name) == 0) return;
    const auto found = records_.find(name);
    std::get<Bytes>(found->second.state.snapshot.contents) = Bytes();
    on_disk_.insert(found->first);
}

void Acceptor::read_back(const std::string& name, ByteView stored, Effects& out) {
    if (on_disk_.erase(name) == 0) return;
    Record& record = records_.at(name);
    auto kept = decoded<StoredRegister>(decoder_, stored);
    if (kept && kept->accepted == record.accepted) {
        record.state = std::move(kept->state);
        return;
    }
    records_.erase(name);
    out.trace(Event::records_damaged, ++damaged_);
}

void Acceptor::store_all(Effects& out) const {
    STARLING_ASSERT(on_disk_.empty());
    for (const auto& [name, record] : records_) {
        out.persist(Table::registers, view_of(name), Keeping{record.accepted, record.state});
    }
}

Ballot Acceptor::accepted(const std::string& name) const {
    const auto found = records_.find(name);
    return found == records_.end() ? Ballot{} : found->second.accepted;
}

std::uint64_t Acceptor::version(const std::string& name) const {
    const auto found = records_.find(name);
    return found == records_.end() ? 0 : found->second.state.snapshot.version;
}

Ballot Acceptor::promised(const std::string& name) const {
    const auto record = records_.find(name);
    if (record != records_.end()) return std::max(record->second.promised, restart_floor_);
    const auto waiting = waiting_.find(name);
    if (waiting != waiting_.end()) return std::max(waiting->second.promised, restart_floor_);
    const std::uint64_t room = STARLING_MUTANT(100, room_above_floor, 0U);
    const Ballot freed = floor_.all == 0 ? Ballot{} : Ballot::top_of(floor_.all + room);  // I8
    return std::max({absent_floor_, restart_floor_, freed});
}

template <class Message>
void Acceptor::show(Message message, BootTime now, const NodeId& to, Effects& out) const {
    message.journal = self_.journal;
    const auto found = records_.find(message.name);
    if (found != records_.end()) {
        message.accepted = found->second.accepted;
        message.state = found->second.state;
        const Contents& contents = message.state.snapshot.contents;
        if (std::holds_alternative<Lease>(contents)) {
            message.unchanged = now - found->second.since;  // I7
        } else if (std::holds_alternative<Decision>(contents)) {
            message.unchanged = std::min(now - found->second.kept, limits::decision_kept);
        }
    }
    out.send(to, message);
}

VoterVerdict Acceptor::on_prepare(const NodeId& from, const Prepare& message, BootTime now,
                                  Effects& out) {
    const auto bad = unusable(from, message.ballot, message.ballot.round);
    if (bad != VoterVerdict::promised) {
        out.trace(Event::ballot_refused, trace_name(message.name), from.prefix(),
                  message.ballot.round, bad);
        return bad;
    }
    const bool too_low = STARLING_MUTANT(4, message.ballot < promised(message.name), false) ||
                         message.ballot.round <= accepted(message.name).round;  // I3
    if (too_low || is_full_for(message.name)) {
        STARLING_PROBE(promise_refused);
        refuse(from, message.name, message.ballot, is_full_for(message.name), out);
        return VoterVerdict::refused;
    }
    raise_ceiling(message.ballot.round, out);
    if (STARLING_MUTANT(6, true, false)) promise(message.name, message.ballot);
    Promise granted;
    granted.name = message.name;
    granted.ballot = message.ballot;
    granted.rules = version(plain_name(rules_key));
    results_.drop_old(now, out);
    if (!message.asked.empty()) granted.aside = results_.find(message.name, message.asked);
    const auto absent = waiting_.find(message.name);
    if (STARLING_MUTANT(98, absent != waiting_.end(), false)) granted.floor = absent->second.floor;
    show(std::move(granted), now, from, out);
    return VoterVerdict::promised;
}

VoterVerdict Acceptor::on_accept(const NodeId& from, const Accept& message, BootTime now,
                                 Effects& out) {
    const auto bad =
        unusable(from, message.ballot, std::max(message.ballot.round, message.next_round));
    if (bad != VoterVerdict::promised) {
        out.trace(Event::ballot_refused, trace_name(message.name), from.prefix(),
                  message.ballot.round, bad);
        return bad;
    }
    const auto found = records_.find(message.name);
    if (found != records_.end() && found->second.accepted == message.ballot) {
        return on_same_ballot(from, message, found->second, out);
    }
    const bool is_full = is_full_for(message);
    if (STARLING_MUTANT(5, message.ballot < promised(message.name), false) || is_full ||
        !results_.has_room_for(message.state.leaving) || breaks_rules(message)) {
        refuse(from, message.name, message.ballot, is_full, out);
        return VoterVerdict::refused;
    }
    store(message, now, out);
    out.send(from, Accepted{message.name, message.ballot, self_.journal});
    return VoterVerdict::accepted;
}

VoterVerdict Acceptor::on_same_ballot(const NodeId& from, const Accept& message, Record& record,
                                      Effects& out) {
    if (record.state != message.state) {      // I5
        STARLING_ASSERT(from != self_.node);  // our own proposer never reuses a ballot
        out.trace(Event::ballot_refused, trace_name(message.name), from.prefix(),
                  message.ballot.round, VoterVerdict::ballot_reused);
        return VoterVerdict::ballot_reused;
    }
    STARLING_PROBE(accept_repeated);
    out.send(from, Accepted{message.name, message.ballot, self_.journal});
    return VoterVerdict::repeated;  // I4: the promise stays as it is
}

VoterVerdict Acceptor::on_read(const NodeId& from, const Read& message, BootTime now,
                               Effects& out) {
    if (damaged_ > 0) return VoterVerdict::damaged;
    ReadOk answer;
    answer.name = message.name;
    answer.boot = message.boot;
    answer.sequence = message.sequence;
    show(std::move(answer), now, from, out);
    return VoterVerdict::shown;
}

VoterVerdict Acceptor::unusable(const NodeId& from, const Ballot& ballot,
                                std::uint64_t highest_round) const {
    if (damaged_ > 0) return VoterVerdict::damaged;
    if (ballot.node != from) return VoterVerdict::foreign_ballot;
    const bool too_far =
        highest_round > limits::round_max || highest_round > ceiling_ + limits::round_jump;
    return too_far ? VoterVerdict::round_too_far : VoterVerdict::promised;
}

// I6
bool Acceptor::is_full_for(const std::string& name) const {
    return room_.is_full_for(name) && !records_.contains(name);
}

bool Acceptor::is_full_for(const Accept& message) const {
    if (!room_.is_full_for(message.name) || over_after(message.state)) return false;
    const auto found = records_.find(message.name);
    return found == records_.end() || grows(found->second.state.snapshot, message.state.snapshot);
}

// I10
bool Acceptor::breaks_rules(const Accept& message) const {
    const std::uint64_t rules = version(plain_name(rules_key));
    const Snapshot& next = message.state.snapshot;
    const bool locks =
        next.intent && next.intent->round == message.ballot.round && !next.intent->record.empty();
    const auto* bytes = locks ? &next.intent->record : std::get_if<Bytes>(&next.contents);
    if (rules == 0 || bytes == nullptr) return false;
    const bool is_new = std::ranges::any_of(message.state.window, [&](const Entry& entry) {
        return entry.round == message.ballot.round && entry.version == next.version;
    });
    const auto record = is_new || locks ? quorum::Record::without_value(*bytes) : std::nullopt;
    const bool is_older = record && record->rules != 0 && record->rules < rules;
    if (!STARLING_MUTANT(157, is_older, false)) return false;
    STARLING_PROBE(older_rules_refused);
    return true;
}

void Acceptor::count_bytes(std::string_view name, Record& record, std::uint64_t bytes) {
    room_.count(name, record.bytes, bytes);
    record.bytes = bytes;
}

void Acceptor::raise_ceiling(std::uint64_t round, Effects& out) {
    if (round < ceiling_) return;
    STARLING_PROBE(ceiling_raised);
    ceiling_ = round + (STARLING_BUGGIFY(promise_ceiling_low) ? 1 : limits::promise_ceiling_step);
    out.persist(Table::meta, view_of(promise_ceiling_key), Ceiling{ceiling_});
}

// As a restart does (I2).
void Acceptor::promise_all_up_to(std::uint64_t round, Effects& out) {
    if (round == 0) return;
    restart_floor_ = std::max(restart_floor_, Ballot::top_of(round));
    if (round <= ceiling_) return;
    ceiling_ = round;
    out.persist(Table::meta, view_of(promise_ceiling_key), Ceiling{ceiling_});
}

void Acceptor::forget_results_up_to(std::uint64_t round, Effects& out) {
    if (round <= results_.unknown_up_to()) return;
    results_.begin_above(round);
    out.persist(Table::meta, view_of(memory_key), Memory{self_.journal, round});
}

void Acceptor::promise(const std::string& name, const Ballot& ballot) {
    STARLING_ASSERT(ballot.round < ceiling_);  // I2
    const auto record = records_.find(name);
    if (record != records_.end()) {
        STARLING_ASSERT(record->second.promised <= ballot);  // I1
        record->second.reserved = record->second.reserved && record->second.promised == ballot;
        record->second.promised = ballot;
        return;
    }
    const bool full = waiting_.size() >= limits::promises_without_record;
    // A fold voids the promises of all new names. At every size, it would let no burst of them end.
    const bool is_early =
        STARLING_BUGGIFY(promises_folded_early) && std::has_single_bit(waiting_.size());
    if ((full || is_early) && !waiting_.contains(name)) fold_promises();
    waiting_.try_emplace(name, Waiting{{}, floor_}).first->second.promised = ballot;
}

void Acceptor::fold_promises() {
    STARLING_PROBE(promises_folded);
    for (const auto& [name, waiting] : waiting_) {
        absent_floor_ = std::max(absent_floor_, waiting.promised);
    }
    waiting_.clear();
}

void Acceptor::store(const Accept& message, BootTime now, Effects& out) {
    raise_ceiling(std::max(message.ballot.round, message.next_round), out);
    const Ballot before = promised(message.name);
    Record& record = records_[message.name];
    STARLING_ASSERT(record.accepted < message.ballot);  // I1
    record.accepted = message.ballot;
    highest_round_ = std::max(highest_round_, message.ballot.round);
    record.promised = std::max({before, record.promised, message.ballot});  // I4
    record.reserved = false;
    if (record.state.snapshot != message.state.snapshot) record.since = now;
    if (record.state != message.state) {
        record.kept = now;
        record.state = message.state;
    }
    if (message.next_round > record.promised.round) {
        STARLING_PROBE(next_round_reserved);
        record.promised = {message.next_round, message.ballot.node, message.ballot.boot};
        record.reserved = true;
    }
    waiting_.erase(message.name);
    results_.keep(message.name, message.state.leaving, now, out);
    if (STARLING_MUTANT(2, true, false)) {
        out.persist(Table::registers, view_of(message.name),
                    Keeping{record.accepted, record.state});
        count_bytes(message.name, record,
                    record_bytes + message.name.size() + out.stored().back().value.size);
    }
}

std::size_t Acceptor::on_purge(const NodeId& from, const Purge& message, BootTime now,
                               Effects& out) {
    if (damaged_ > 0) return 0;
    results_.drop_old(now, out);
    const Forgotten before = floor_;
    std::size_t dropped = 0;
    for (const auto& [name, round] : message.names) {
        if (drop(name, {round, from, message.boot}, out)) ++dropped;
    }
    if (STARLING_MUTANT(103, floor_ != before, false)) {
        out.persist(Table::meta, view_of(freed_floor_key), FreedFloor{floor_});
    }
    return dropped;
}

// I8
bool Acceptor::drop(const std::string& name, const Ballot& ballot, Effects& out) {
    const auto found = records_.find(name);
    if (found == records_.end() || found->second.accepted != ballot) return false;
    const Record& record = found->second;
    if (!over_after(record.state) ||
        STARLING_MUTANT(96, is_promised_above(record, ballot), false)) {
        STARLING_PROBE(purge_refused);
        return false;
    }
    STARLING_PROBE(name_freed);
    if (STARLING_MUTANT(97, true, false)) floor_.all = std::max(floor_.all, ballot.round);
    const bool named = has_named_results(record.state);
    floor_.named = std::max({floor_.named, record.state.forgotten.named, named ? ballot.round : 0});
    count_bytes(name, found->second, 0);
    out.erase(Table::registers, view_of(name));
    results_.forget(name);
    records_.erase(found);
    return true;
}

// What the proposer of the ballot reserved for itself it gave up before it asked for the purge.
bool Acceptor::is_promised_above(const Record& record, const Ballot& ballot) const {
    return restart_floor_ > ballot || (record.promised > ballot && !record.reserved);
}

std::optional<BootTime> Acceptor::over_at(const std::string& name) const {
    const auto found = records_.find(name);
    if (found == records_.end()) return std::nullopt;
    const Record& record = found->second;
    if (const auto kept = over_after(record.state)) return record.kept + *kept;
    const auto* lease = std::get_if<Lease>(&record.state.snapshot.contents);
    if (lease == nullptr) return std::nullopt;
    return record.since + ended_after(*lease);
}

Duration Acceptor::retention() const {
    return decision_retention(room_.decisions(), room_.coordination_size());
}

std::optional<BootTime> Acceptor::retained_until(const std::string& name) const {
    const auto found = records_.find(name);
    if (found == records_.end() || !name.starts_with(decision_name(""))) return std::nullopt;
    return found->second.kept + retention();
}

Refusal Acceptor::refusal_of(const std::string& name) const {
    const Ballot promise = promised(name);
    if (promise == restart_floor_) {
        STARLING_PROBE(restart_floor_refuses);
        return Refusal::restarted;
    }
    const auto found = records_.find(name);
    if (found == records_.end()) return waiting_.contains(name) ? Refusal::busy : Refusal::outbid;
    const Record& record = found->second;
    return promise == record.accepted || record.reserved ? Refusal::outbid : Refusal::busy;
}

void Acceptor::refuse(const NodeId& to, const std::string& name, const Ballot& ballot, bool is_full,
                      Effects& out) const {
    out.send(to, Conflict{name, ballot, self_.journal, promised(name).round, restart_floor_.round,
                          is_full ? Refusal::table_full : refusal_of(name)});
}

}  // namespace starling::quorum
