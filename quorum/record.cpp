#include "quorum/record.hpp"

#include "base/condition.hpp"
#include "base/limits.hpp"
#include "base/merge_patch.hpp"
#include "base/mutant.hpp"
#include "base/value_codec.hpp"

#include <algorithm>
#include <utility>

namespace starling::quorum {
namespace {

constexpr std::size_t acts_kept = 8;  // of those that ended without a word the last

void encode_act(Writer& out, const RecordedAct& act) {
    out.list(5);
    out.text(act.id);
    out.text(act.agent);
    out.text(act.what);
    out.uint(act.began_ms);
    out.boolean(act.runs);
}

RecordedAct decode_act(Reader in) {
    RecordedAct act;
    act.id = in.text(limits::name_bytes);
    act.agent = in.text(limits::name_bytes);
    act.what = in.text(limits::name_bytes);
    act.began_ms = in.uint();
    act.runs = in.boolean();
    if (in.remaining() > 0) in.fail();
    return act;
}

std::optional<Record> record_behind(Value value, Reader& in) {
    Record record;
    record.value = std::move(value);
    if (in.remaining() > 0) {
        record.agent = in.text(limits::name_bytes);
        record.reason = in.text(limits::name_bytes);
        record.trace = in.text(limits::name_bytes);
        if (in.remaining() > 0) record.id = in.text(limits::name_bytes);
    }
    if (in.remaining() > 0) {
        record.rules = in.uint();
        record.step = static_cast<ActStep>(in.uint(static_cast<std::uint64_t>(ActStep::fail)));
        Reader acts = in.list(acts_kept + 2);
        while (acts.remaining() > 0) record.acts.push_back(decode_act(acts.list()));
    }
    if (in.remaining() > 0) record.position = copy_of(in.bytes(limits::position_bytes));
    if (!in.ok()) return std::nullopt;
    return record;
}

bool is_running(const std::vector<RecordedAct>& acts, const std::string& id) {
    return std::ranges::any_of(acts,
                               [&](const RecordedAct& act) { return act.runs && act.id == id; });
}

std::vector<RecordedAct> acts_after(std::vector<RecordedAct> acts, const Edit& edit) {
    if (edit.step == ActStep::fail) {
        std::erase_if(acts, [&](const RecordedAct& act) { return act.id == edit.act; });
    } else if (edit.step == ActStep::end) {
        acts.clear();  // who began it was told of the others
    } else if (edit.step == ActStep::begin && !is_running(acts, edit.act)) {
        if (STARLING_MUTANT(155, false, true)) acts.clear();
        for (RecordedAct& act : acts) act.runs = false;
        if (acts.size() > acts_kept) acts.erase(acts.begin());
        acts.push_back({edit.act, edit.agent, edit.next->reason, edit.began_ms, true});
    }
    return acts;
}

}  // namespace

std::string_view name_of(ActStep step) {
    switch (step) {
        case ActStep::none:
            return "";
        case ActStep::begin:
            return "began";
        case ActStep::end:
            return "ended";
        case ActStep::fail:
            return "failed";
    }
    return "";
}

Bytes Record::bytes() const {
    const bool is_long = rules != 0 || step != ActStep::none || !acts.empty() || !position.empty();
    Bytes bytes;
    Writer out(bytes);
    const std::size_t short_fields = id.empty() ? 4 : 5;
    const std::size_t long_fields = position.empty() ? 8 : 9;
    out.list(is_long ? long_fields : short_fields);
    encode_value(out, value);
    out.text(agent);
    out.text(reason);
    out.text(trace);
    if (is_long || !id.empty()) out.text(id);
    if (!is_long) return bytes;
    out.uint(rules);
    out.uint(static_cast<std::uint64_t>(step));
    out.list(acts.size());
    for (const RecordedAct& act : acts) encode_act(out, act);
    if (position.empty()) return bytes;
    out.bytes(position);
    if (bytes.size() <= limits::encoded_value_bytes) return bytes;
    Record bare = *this;  // a position takes no room from a value
    bare.position.clear();
    return bare.bytes();
}

std::optional<Record> Record::from(ByteView bytes) {
    Decoder decoder;
    Reader in = decoder.parse(bytes);
    Value value = decode_value(in);
    return record_behind(std::move(value), in);
}

std::optional<Record> Record::without_value(ByteView bytes) {
    Decoder decoder;
    Reader in = decoder.parse(bytes);
    in.skip();
    return record_behind({}, in);
}

// It is the last element of a short list, whose first byte counts them.
void Record::cut_position(Bytes& bytes) const {
    Bytes last;
    Writer(last).bytes(position);
    constexpr std::uint8_t list_of_nine = 0x99;
    if (bytes.front() != list_of_nine || !equal(ByteView(bytes).last(last.size()), last)) return;
    bytes.resize(bytes.size() - last.size());
    --bytes.front();
}

bool Record::has_author(ByteView bytes) {
    constexpr std::uint8_t list_of_one = 0x91;  // what base/value_codec.hpp makes of a value
    constexpr std::uint8_t longest_list = 0x9f;
    return !bytes.empty() && bytes.front() > list_of_one && bytes.front() <= longest_list;
}

Value value_after(const Value& before, const Edit& edit) {
    if (edit.step == ActStep::begin || edit.step == ActStep::fail) return before;
    if (!edit.next) return {};
    const Value& next = edit.next->value;
    if (edit.step == ActStep::end && next.is_null()) return before;
    return edit.merges ? merged(before, next) : next;
}

EditVerdict apply_edit(std::optional<Bytes>& contents, const Edit& edit) {
    auto stands = contents ? Record::from(*contents) : std::nullopt;
    if (contents && !stands) return EditVerdict::malformed;
    const Record before = stands ? std::move(*stands) : Record();
    if (!edit.condition.empty()) {
        const auto condition = Condition::parse(edit.condition);
        if (!condition) return EditVerdict::malformed;
        if (!condition->holds(before.value)) return EditVerdict::condition_false;
    }
    const bool ends = edit.step == ActStep::end || edit.step == ActStep::fail;
    if (ends && STARLING_MUTANT(156, !is_running(before.acts, edit.act), false)) {
        return EditVerdict::act_over;
    }
    Record next = edit.next.value_or(Record());
    next.value = value_after(before.value, edit);
    next.acts = acts_after(before.acts, edit);
    next.step = edit.step;
    if (edit.rules != nullptr) {
        const EditVerdict verdict = edit.rules->judge(edit, before.value, next.value);
        if (verdict != EditVerdict::changed) return verdict;
        next.rules = edit.rules->version();
    }
    const bool stays = next.value == before.value && next.acts == before.acts;
    if (edit.merges && stands && stays) return EditVerdict::same;
    const bool removes = !edit.next || edit.step != ActStep::none;
    if (removes && next.value.is_null() && next.acts.empty()) {
        if (!contents) return EditVerdict::same;
        contents.reset();
        return EditVerdict::changed;
    }
    Bytes bytes = next.bytes();
    if (bytes.size() > limits::encoded_value_bytes) return EditVerdict::too_large;
    contents = std::move(bytes);
    return EditVerdict::changed;
}

}  // namespace starling::quorum
