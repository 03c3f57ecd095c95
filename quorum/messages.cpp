#include "quorum/messages.hpp"

namespace starling::quorum {
namespace {

void encode_name(Writer& out, const std::string& name) {
    out.bytes(view_of(name));
}

std::string decode_name(Reader& in) {
    std::string name(text_of(in.bytes(register_name_bytes)));
    if (name.empty()) in.fail();
    return name;
}

// Ballots that a proposer made; the zero ballot is none.
bool decode_used(Reader& in, Ballot& ballot) {
    Reader list = in.list();
    if (Ballot::decode(list, ballot) && ballot.is_zero()) in.fail();
    return in.ok();
}

// A state without content goes with the zero ballot, and with no other.
void encode_record(Writer& out, const Ballot& accepted, const State& state) {
    accepted.encode(out);
    if (accepted.is_zero()) {
        out.nil();
    } else {
        state.encode(out);
    }
}

bool decode_state(Reader& in, const Ballot& ballot, State& state) {
    Reader list = in.list();
    if (!State::decode(list, state)) return false;
    if (state.snapshot.version > ballot.round) in.fail();  // state.hpp, I1
    return in.ok();
}

bool decode_record(Reader& in, Ballot& accepted, State& state) {
    Reader ballot = in.list();
    if (!Ballot::decode(ballot, accepted)) return false;
    if (!accepted.is_zero()) return decode_state(in, accepted, state);
    in.nil();
    return in.ok();
}

// The last field, left out when it says nothing.
void encode_unchanged(Writer& out, Duration unchanged) {
    if (unchanged != Duration{}) out.duration(unchanged);
}

bool decode_unchanged(Reader& in, Duration& unchanged) {
    if (in.remaining() > 0) unchanged = in.duration();
    if (unchanged < Duration{}) in.fail();
    return in.ok();
}

// That of the first electorate is left out.
std::size_t items_of(std::uint64_t epoch) {
    return epoch == 0 ? 0 : 1;
}

void encode_epoch(Writer& out, std::uint64_t epoch) {
    if (epoch != 0) out.uint(epoch);
}

std::uint64_t decode_epoch(Reader& in) {
    if (in.remaining() == 0 || in.shape() != Shape::uint) return 0;
    const std::uint64_t epoch = in.uint();
    if (epoch == 0) in.fail();
    return epoch;
}

}  // namespace

void Prepare::encode(Writer& out) const {
    out.list((asked.empty() ? 2 : 3) + items_of(epoch));
    encode_name(out, name);
    ballot.encode(out);
    encode_epoch(out, epoch);
    if (asked.empty()) return;
    out.list(asked.size());
    for (const OpId& id : asked) {
        out.list(2);
        out.bytes(view_of(id.stream));
        out.uint(id.seq);
    }
}

bool Prepare::decode(Reader& in, Prepare& message) {
    message.name = decode_name(in);
    decode_used(in, message.ballot);
    message.epoch = decode_epoch(in);
    if (in.remaining() == 0) return in.ok();
    Reader asked = in.list(limits::register_waiting);
    while (asked.remaining() > 0) {
        Reader id = asked.list();
        std::string stream(text_of(id.bytes(limits::operation_stream_bytes)));
        message.asked.push_back({std::move(stream), id.uint()});
    }
    return in.ok();
}

void Promise::encode(Writer& out) const {
    const bool freed = floor.all != 0 || rules != 0;
    const bool keeps = !aside.entries.empty() || aside.dropped != 0 || freed;
    out.list(rules != 0 ? 11 : freed ? 10 : keeps ? 8 : unchanged != Duration{} ? 6 : 5);
    encode_name(out, name);
    ballot.encode(out);
    out.id(journal);
    encode_record(out, accepted, state);
    if (!keeps) return encode_unchanged(out, unchanged);
    out.duration(unchanged);
    encode_entries(out, aside.entries);
    out.uint(aside.dropped);
    if (!freed) return;
    out.uint(floor.all);
    out.uint(floor.named);
    if (rules != 0) out.uint(rules);
}

bool Promise::decode(Reader& in, Promise& message) {
    message.name = decode_name(in);
    decode_used(in, message.ballot);
    message.journal = in.id<JournalId>();
    const bool read = decode_record(in, message.accepted, message.state) &&
                      decode_unchanged(in, message.unchanged);
    if (!read || in.remaining() == 0) return read;
    decode_entries(in, message.aside.entries, limits::register_waiting);
    message.aside.dropped = in.uint(limits::round_max);
    if (in.remaining() == 0) return in.ok();
    message.floor.all = in.uint(limits::round_max);
    message.floor.named = in.uint(limits::round_max);
    if (in.remaining() > 0) message.rules = in.uint(limits::round_max);
    return in.ok();
}

void Accept::encode(Writer& out) const {
    out.list(4 + items_of(epoch));
    encode_name(out, name);
    ballot.encode(out);
    out.uint(next_round);
    state.encode(out);
    encode_epoch(out, epoch);
}

bool Accept::decode(Reader& in, Accept& message) {
    message.name = decode_name(in);
    decode_used(in, message.ballot);
    message.next_round = in.uint(limits::round_max);
    if (message.next_round != 0 && message.next_round <= message.ballot.round) in.fail();
    if (!in.ok() || !decode_state(in, message.ballot, message.state)) return false;
    message.epoch = decode_epoch(in);
    return in.ok();
}

void Accepted::encode(Writer& out) const {
    out.list(3);
    encode_name(out, name);
    ballot.encode(out);
    out.id(journal);
}

bool Accepted::decode(Reader& in, Accepted& message) {
    message.name = decode_name(in);
    decode_used(in, message.ballot);
    message.journal = in.id<JournalId>();
    return in.ok();
}

void Conflict::encode(Writer& out) const {
    out.list(6);
    encode_name(out, name);
    ballot.encode(out);
    out.id(journal);
    out.uint(round);
    out.uint(floor);
    out.uint(static_cast<std::uint64_t>(refusal));
}

bool Conflict::decode(Reader& in, Conflict& message) {
    message.name = decode_name(in);
    decode_used(in, message.ballot);
    message.journal = in.id<JournalId>();
    message.round = in.uint(limits::round_max);
    message.floor = in.uint(limits::round_max);
    message.refusal =
        static_cast<Refusal>(in.uint(static_cast<std::uint64_t>(Refusal::table_full)));
    return in.ok();
}

void Read::encode(Writer& out) const {
    out.list(3 + items_of(epoch));
    encode_name(out, name);
    out.ordinal(boot);
    out.uint(sequence);
    encode_epoch(out, epoch);
}

bool Read::decode(Reader& in, Read& message) {
    message.name = decode_name(in);
    message.boot = in.ordinal<Boot>();
    message.sequence = in.uint();
    message.epoch = decode_epoch(in);
    return in.ok();
}

void ReadOk::encode(Writer& out) const {
    out.list(unchanged == Duration{} ? 6 : 7);
    encode_name(out, name);
    out.ordinal(boot);
    out.uint(sequence);
    out.id(journal);
    encode_record(out, accepted, state);
    encode_unchanged(out, unchanged);
}

bool ReadOk::decode(Reader& in, ReadOk& message) {
    message.name = decode_name(in);
    message.boot = in.ordinal<Boot>();
    message.sequence = in.uint();
    message.journal = in.id<JournalId>();
    return decode_record(in, message.accepted, message.state) &&
           decode_unchanged(in, message.unchanged);
}

void NamesAsked::encode(Writer& out) const {
    out.list((all ? 6 : 5) + items_of(epoch));
    encode_name(out, prefix);
    out.bytes(view_of(after));
    out.uint(most);
    out.ordinal(boot);
    out.uint(sequence);
    encode_epoch(out, epoch);
    if (all) out.boolean(true);
}

bool NamesAsked::decode(Reader& in, NamesAsked& message) {
    message.prefix = decode_name(in);
    message.after = text_of(in.bytes(register_name_bytes));
    message.most = in.uint(limits::list_entries);
    if (message.most == 0) in.fail();
    message.boot = in.ordinal<Boot>();
    message.sequence = in.uint();
    message.epoch = decode_epoch(in);
    if (in.remaining() > 0) message.all = in.boolean();
    return in.ok();
}

void NamesTold::encode(Writer& out) const {
    out.list(5);
    out.ordinal(boot);
    out.uint(sequence);
    out.id(journal);
    out.list(names.size());
    for (const Name& each : names) {
        out.list(each.ended.is_zero() ? 1 : 2);
        encode_name(out, each.name);
        if (!each.ended.is_zero()) each.ended.encode(out);
    }
    out.bytes(view_of(through));
}

bool NamesTold::decode(Reader& in, NamesTold& message) {
    message.boot = in.ordinal<Boot>();
    message.sequence = in.uint();
    message.journal = in.id<JournalId>();
    Reader names = in.list(limits::list_entries);
    while (names.remaining() > 0) {
        Reader name = names.list();
        Name& each = message.names.emplace_back(Name{decode_name(name)});
        if (name.remaining() > 0) decode_used(name, each.ended);
    }
    message.through = text_of(in.bytes(register_name_bytes));
    return in.ok();
}

void Purge::encode(Writer& out) const {
    out.list(2 + items_of(epoch));
    out.ordinal(boot);
    out.list(names.size());
    for (const Name& each : names) {
        out.list(2);
        encode_name(out, each.name);
        out.uint(each.round);
    }
    encode_epoch(out, epoch);
}

bool Purge::decode(Reader& in, Purge& message) {
    message.boot = in.ordinal<Boot>();
    Reader names = in.list(limits::list_entries);
    while (names.remaining() > 0) {
        Reader name = names.list();
        Name& each = message.names.emplace_back();
        each.name = decode_name(name);
        each.round = name.uint(limits::round_max);
    }
    message.epoch = decode_epoch(in);
    return in.ok();
}

void DecisionOpened::encode(Writer& out) const {
    out.list(2);
    encode_name(out, name);
    out.duration(remaining);
}

bool DecisionOpened::decode(Reader& in, DecisionOpened& message) {
    message.name = decode_name(in);
    message.remaining = in.duration();
    const bool in_range =
        message.remaining >= Duration{} && message.remaining <= limits::decision_duration_max;
    if (!in_range || message.name.size() > limits::key_bytes) in.fail();
    return in.ok();
}

}  // namespace starling::quorum
