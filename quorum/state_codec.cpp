// The state of a register as frames and the journal hold it.
#include "base/limits.hpp"
#include "quorum/state.hpp"

#include <variant>

namespace starling::quorum {
namespace {

void encode_contents(Writer& out, const Contents& contents) {
    out.uint(contents.index());
    if (const auto* value = std::get_if<Bytes>(&contents)) out.bytes(*value);
    if (const auto* lease = std::get_if<Lease>(&contents)) lease->encode(out);
    if (const auto* decision = std::get_if<Decision>(&contents)) decision->encode(out);
    if (std::holds_alternative<std::monostate>(contents)) out.nil();
}

bool decode_contents(Reader& in, Contents& contents) {
    switch (in.uint(3)) {
        case 0:
            in.nil();
            break;
        case 1:
            contents = copy_of(in.bytes(limits::encoded_value_bytes));
            break;
        case 2: {
            Reader list = in.list();
            return Lease::decode(list, contents.emplace<Lease>());
        }
        default: {
            Reader list = in.list();
            return Decision::decode(list, contents.emplace<Decision>());
        }
    }
    return in.ok();
}

// Returns whether the register has met a transaction.
bool decode_transacted(Reader& in, Snapshot& snapshot) {
    if (in.remaining() > 0) snapshot.batch = copy_of(in.bytes(limits::position_bytes));
    if (in.remaining() == 0) return !snapshot.batch.empty();
    Intent intent;
    read_field(in, intent);
    if (intent.record.size() > limits::encoded_value_bytes || intent.version > intent.round ||
        intent.round > limits::round_max) {
        in.fail();
    }
    snapshot.intent = std::make_shared<const Intent>(std::move(intent));
    return true;
}

}  // namespace

void Entry::encode(Writer& out) const {
    out.list(6);
    out.bytes(view_of(id.stream));
    out.uint(id.seq);
    out.uint(done_below);
    out.boolean(cancelled);
    out.uint(version);
    out.uint(round);
}

bool Entry::decode(Reader& in, Entry& entry) {
    entry.id.stream = text_of(in.bytes(limits::operation_stream_bytes));
    entry.id.seq = in.uint();
    entry.done_below = in.uint();
    entry.cancelled = in.boolean();
    entry.version = in.uint();
    entry.round = in.uint();
    return in.ok();
}

void encode_entries(Writer& out, const std::vector<Entry>& entries) {
    out.list(entries.size());
    for (const Entry& entry : entries) entry.encode(out);
}

void decode_entries(Reader& in, std::vector<Entry>& entries, std::size_t max) {
    Reader list = in.list(max);
    while (list.remaining() > 0) {
        Reader item = list.list();
        Entry::decode(item, entries.emplace_back());
    }
}

void State::encode(Writer& out) const {
    const bool is_transacted = snapshot.intent || !snapshot.batch.empty();
    const bool named = forgotten.named != 0 || is_transacted;
    const std::size_t fields = named ? 10 : aside == 0 ? 7 : 9;  // the contents take two
    out.list(fields + (is_transacted ? 1 : 0) + (snapshot.intent ? 1 : 0));
    out.uint(snapshot.version);
    encode_contents(out, snapshot.contents);
    out.id(snapshot.by);
    out.uint(snapshot.wall_ms);
    encode_entries(out, window);
    out.uint(forgotten.all);
    if (aside == 0 && !named) return;
    encode_entries(out, leaving);
    out.uint(aside);
    if (named) out.uint(forgotten.named);
    if (is_transacted) out.bytes(snapshot.batch);
    if (snapshot.intent) snapshot.intent->encode(out);
}

bool State::decode(Reader& in, State& state) {
    state.snapshot.version = in.uint(limits::round_max);
    if (!decode_contents(in, state.snapshot.contents)) return false;
    state.snapshot.by = in.id<NodeId>();
    state.snapshot.wall_ms = in.uint();
    decode_entries(in, state.window, limits::register_window);
    state.forgotten.all = in.uint();
    if (in.remaining() > 0) {
        decode_entries(in, state.leaving, limits::register_window);
        state.aside = in.uint(limits::round_max);
        if (in.remaining() > 0) state.forgotten.named = in.uint();
        const bool is_transacted = decode_transacted(in, state.snapshot);
        if (state.aside == 0 && state.forgotten.named == 0 && !is_transacted) in.fail();
    }
    const bool absent = std::holds_alternative<std::monostate>(state.snapshot.contents);
    if (state.snapshot.version == 0 && !absent) in.fail();
    return in.ok();
}

}  // namespace starling::quorum
