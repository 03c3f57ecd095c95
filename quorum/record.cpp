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
    out.list(!act.runs ? 5 : act.marks.empty() ? 7 : 8);
    out.text(act.id);
    out.text(act.agent);
    out.text(act.what);
    out.uint(act.began_ms);
    out.boolean(act.runs);
    if (!act.runs) return;
    out.boolean(act.foreign.everything);
    out.list(act.foreign.fields.size());
    for (const std::string& field : act.foreign.fields) out.text(field);
    if (!act.marks.empty()) write_field(out, act.marks);
}

RecordedAct decode_act(Reader in) {
    RecordedAct act;
    act.id = in.text(limits::name_bytes);
    act.agent = in.text(limits::name_bytes);
    act.what = in.text(limits::name_bytes);
    act.began_ms = in.uint();
    act.runs = in.boolean();
    if (act.runs && in.remaining() > 0) {  // absent in records of 6ab1d7b
        act.foreign.everything = in.boolean();
        Reader fields = in.list(limits::encoded_value_bytes);
        while (fields.remaining() > 0) act.foreign.fields.emplace(fields.text());
        if (in.remaining() > 0) read_field(in, act.marks);
    }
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
    if (in.remaining() > 0 && in.shape() == Shape::nil) {
        in.nil();
    } else if (in.remaining() > 0) {
        record.value_version = in.uint();
    }
    if (in.remaining() > 0) record.expires_ms = in.uint();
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
        for (RecordedAct& act : acts) {
            act.runs = false;
            act.foreign = {};
            act.marks.clear();
        }
        if (acts.size() > acts_kept) acts.erase(acts.begin());
        acts.push_back(
            {edit.act, edit.agent, edit.next->reason, edit.began_ms, true, {}, edit.marks});
    }
    return acts;
}

// Unlike operator==, this tells 0.0 from -0.0 and finds a NaN equal to itself.
bool is_identical(const Value& a, const Value& b) {
    return value_bytes(a) == value_bytes(b);
}

void note_changes(ForeignChanges& foreign, const Value& before, const Value& after) {
    if (foreign.everything || is_identical(before, after)) return;
    const auto* fields = after.as<Value::Map>();
    if (fields == nullptr) {
        foreign = {.everything = true};
        return;
    }
    const Value::Map none;
    const Value::Map& old = before.as<Value::Map>() == nullptr ? none : *before.as<Value::Map>();
    for (const auto& [name, value] : *fields) {
        const auto found = old.find(name);
        if (found == old.end() || !is_identical(found->second, value)) foreign.fields.insert(name);
    }
    for (const auto& [name, value] : old) {
        if (!fields->contains(name)) foreign.fields.insert(name);
    }
}

// A transaction moves value between keys, so overwriting one of its keys would undo half of it.
bool is_own_write(const RecordedAct& act, const Edit& edit) {
    if (edit.transaction || edit.agent.empty() || edit.agent != act.agent) return false;
    return act.marks.empty() ||
           std::ranges::find_first_of(act.marks, edit.marks) != act.marks.end();
}

// Null when no act runs, or when the edit is that act's own.
ForeignChanges* changes_to_note(std::vector<RecordedAct>& acts, const Edit& edit) {
    const auto running = std::ranges::find(acts, true, &RecordedAct::runs);
    return running == acts.end() || is_own_write(*running, edit) ? nullptr : &running->foreign;
}

// The names of changed fields never take room from a value: without room, they become `everything`.
Bytes bytes_within_limit(Record& record) {
    Bytes bytes = record.bytes();
    if (bytes.size() <= limits::encoded_value_bytes) return bytes;
    for (RecordedAct& act : record.acts) {
        if (!act.foreign.fields.empty()) act.foreign = {.everything = true};
    }
    return record.bytes();
}

// The changes of an act either are a merge patch, or replace the fields that they name.
Value with_changes(const Value& before, const Edit& edit) {
    const auto* changes = edit.next->value.as<Value::Map>();
    if (edit.merges || changes == nullptr) return merged(before, edit.next->value);
    Value::Map fields =
        before.as<Value::Map>() == nullptr ? Value::Map() : *before.as<Value::Map>();
    for (const auto& [name, value] : *changes) {
        if (value.is_null()) {
            fields.erase(name);
        } else {
            fields.insert_or_assign(name, value);
        }
    }
    return fields;
}

bool sets_field_without_map(const Value& before, const Edit& edit) {
    const bool has_changes = edit.step == ActStep::begin || edit.step == ActStep::end;
    return has_changes && !edit.merges && edit.next &&
           edit.next->value.as<Value::Map>() != nullptr && !before.is_null() &&
           before.as<Value::Map>() == nullptr;
}

EditVerdict judged(const Edit& edit, const Value& before, const Value& after) {
    const EditVerdict verdict = edit.rules->judge(edit, before, after);
    if (verdict != EditVerdict::changed || edit.step != ActStep::begin) return verdict;
    // A contract is checked only at the end: other writes may complete the value until then.
    const EditVerdict later = edit.rules->judge(edit, before, value_intended(before, edit));
    return later == EditVerdict::not_owner ? later : verdict;
}

// A patch or an act without a deadline of its own keeps that of the stored value.
std::uint64_t deadline_after(const Record& before, const Record& next, const Edit& edit) {
    if (next.value_version == 0U) return 0;
    const bool keeps = next.expires_ms == 0 && (edit.merges || edit.step != ActStep::none);
    return keeps ? before.expires_ms : next.expires_ms;
}

EditVerdict condition_verdict(const Value& value, const Edit& edit) {
    if (edit.condition.empty()) return EditVerdict::same;
    const auto condition = Condition::parse(edit.condition);
    if (!condition) return EditVerdict::malformed;
    return condition->holds(value) ? EditVerdict::same : EditVerdict::condition_false;
}

EditVerdict reclaim(std::optional<Bytes>& contents, const Record& expired) {
    contents = expired.acts.empty() ? std::nullopt : std::optional(expired.bytes());
    return EditVerdict::changed;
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

void Record::expire() {
    *this = {{}, {}, {}, {}, {}, rules, ActStep::none, std::move(acts), {}, 0};
    for (RecordedAct& act : acts) {
        if (act.runs) act.foreign = {.everything = true};
    }
}

Bytes Record::bytes() const {
    const bool is_long = rules != 0 || step != ActStep::none || !acts.empty() ||
                         !position.empty() || value_version.has_value() || expires_ms != 0;
    Bytes bytes;
    Writer out(bytes);
    const std::size_t short_fields = id.empty() ? 4 : 5;
    const std::size_t lasting_fields = value_version ? 10 : position.empty() ? 8 : 9;
    const std::size_t long_fields = expires_ms == 0 ? lasting_fields : 11;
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
    if (long_fields > 8) out.bytes(position);
    if (long_fields > 9) value_version ? out.uint(*value_version) : out.nil();
    if (long_fields > 10) out.uint(expires_ms);
    if (position.empty() || bytes.size() <= limits::encoded_value_bytes) return bytes;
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

// It is usually the last element of a short list, whose first byte counts the elements.
void Record::cut_position(Bytes& bytes) const {
    if (auto whole = value_version || expires_ms != 0 ? from(bytes) : std::nullopt) {
        whole->position.clear();
        bytes = whole->bytes();
        return;
    }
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
    if (edit.step == ActStep::end) return next.is_null() ? before : with_changes(before, edit);
    return edit.merges ? merged(before, next) : next;
}

Value value_intended(const Value& before, const Edit& edit) {
    const bool announces = edit.step == ActStep::begin && edit.next && !edit.next->value.is_null();
    return announces ? with_changes(before, edit) : value_after(before, edit);
}

std::optional<std::string> overwritten_field(const Record& record, const Edit& edit) {
    if (edit.step != ActStep::end || !edit.next || edit.next->value.is_null()) return std::nullopt;
    const auto act = std::ranges::find(record.acts, true, &RecordedAct::runs);
    if (act == record.acts.end() || act->id != edit.act) return std::nullopt;
    if (act->foreign.everything) return "";
    const auto* changes = edit.next->value.as<Value::Map>();
    for (const std::string& field : act->foreign.fields) {
        if (changes == nullptr || changes->contains(field)) return field;
    }
    return std::nullopt;
}

bool is_unchanged_since(ByteView record, std::uint64_t version, std::uint64_t expected) {
    const auto notes = Record::without_value(record);
    if (!notes || !notes->value_version) return false;
    if (*notes->value_version == 0) return expected == 0;
    return *notes->value_version <= expected && expected <= version;
}

bool finds_expired(ByteView record, const Edit& edit) {
    const auto notes = Record::without_value(record);
    return notes && notes->has_expired(edit.began_ms);
}

EditVerdict test_condition(const Bytes* contents, const Edit& edit) {
    const auto record = contents == nullptr ? Record() : Record::from(*contents);
    if (!record) return EditVerdict::malformed;
    return condition_verdict(record->has_expired(edit.began_ms) ? Value() : record->value, edit);
}

EditVerdict apply_edit(std::optional<Bytes>& contents, const Edit& edit, std::uint64_t version) {
    auto stands = contents ? Record::from(*contents) : std::nullopt;
    if (contents && !stands) return EditVerdict::malformed;
    Record before = stands ? std::move(*stands) : Record();
    const bool has_expired = before.has_expired(edit.began_ms);
    if (has_expired) before.expire();
    if (edit.reclaims) return has_expired ? reclaim(contents, before) : EditVerdict::same;
    const EditVerdict tested = condition_verdict(before.value, edit);
    if (tested != EditVerdict::same) return tested;
    const bool ends = edit.step == ActStep::end || edit.step == ActStep::fail;
    if (ends && STARLING_MUTANT(156, !is_running(before.acts, edit.act), false)) {
        return EditVerdict::act_over;
    }
    Record next = edit.next.value_or(Record());
    next.value = value_after(before.value, edit);
    next.acts = acts_after(before.acts, edit);
    next.step = edit.step;
    next.value_version.reset();
    if (!edit.next) {
        next.value_version = 0;
    } else if (edit.step != ActStep::none && is_identical(next.value, before.value)) {
        next.value_version = stands ? before.value_version.value_or(version) : 0;
    }
    next.expires_ms = deadline_after(before, next, edit);
    if (edit.rules != nullptr) {
        const EditVerdict verdict = judged(edit, before.value, next.value);
        if (verdict != EditVerdict::changed) return verdict;
        next.rules = edit.rules->version();
    }
    if (overwritten_field(before, edit)) return EditVerdict::act_conflict;
    if (sets_field_without_map(before.value, edit)) return EditVerdict::malformed;
    if (ForeignChanges* foreign = changes_to_note(next.acts, edit)) {
        note_changes(*foreign, before.value, next.value);
    }
    // A patch under an id always makes a version. Otherwise nothing would remember the id, and a
    // retry would overwrite later writes.
    const bool may_skip = edit.step != ActStep::none || (edit.merges && next.id.empty());
    if (may_skip && stands && next.acts == before.acts && next.expires_ms == before.expires_ms &&
        is_identical(next.value, before.value)) {
        return EditVerdict::same;
    }
    if (!edit.next && before.is_hidden()) return EditVerdict::same;
    const bool removes = !edit.next || edit.step != ActStep::none;
    if (removes && next.value.is_null() && next.acts.empty()) {
        if (!contents) return EditVerdict::same;
        contents.reset();
        return EditVerdict::changed;
    }
    Bytes bytes = bytes_within_limit(next);
    if (bytes.size() > limits::encoded_value_bytes) return EditVerdict::too_large;
    contents = std::move(bytes);
    return EditVerdict::changed;
}

}  // namespace starling::quorum
