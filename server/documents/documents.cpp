#include "server/documents/documents.hpp"

#include "base/bytes.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include <starling/schedule.hpp>
#include <starling/task_wait.hpp>

namespace starling::cli {
namespace {

// The document that the field list gives, where a function above stands in its way.
template <Described T>
Value::Map all_fields(const T& whole) {
    return document_of<T>(whole);
}

// JSON names a lock, a reservation and a vote as kinds of their own.
template <Described T>
Value::Map with_owned_kind(const T& info) {
    Value::Map document = all_fields(info);
    document.erase("owned");
    if (!info.owned.empty()) document["kind"] = info.owned;
    return document;
}

bool is_mark(Phase phase) {
    return phase == Phase::caught_up || phase == Phase::lagged;
}

Value::Map phase_alone(Phase phase) {
    return {{"phase", text_value(name_of(phase))}};
}

Value::Map without_history(const Assignment& task) {
    Value::Map document{{"id", task.award.task},
                        {"epoch", task.award.epoch},
                        {"skill", task.skill},
                        {"payload", task.payload},
                        {"key", task.key},
                        {"scheduled_at", time_value(scheduled_ms(task.key))},
                        {"trace", task.trace},
                        {"traceparent", task.traceparent},
                        {"attempt", number_value(task.attempt)},
                        {"deadline_ms", ms_value(task.deadline)},
                        {"run_limit_ms", ms_value(task.run_limit)},
                        {"agent", task.agent},
                        {"deadline_left_ms", ms_value(task.deadline_left)},
                        {"behind", task.behind},
                        {"bid", shown("bid", task.bid)}};
    if (!task.saved.is_null()) document["saved"] = task.saved;
    if (!task.inputs.empty()) document["inputs"] = values_by_name(task.inputs);
    if (!task.feedback.empty()) document["feedback"] = texts_value(task.feedback);
    return document;
}

// `start` has the comma, the name and the colon.
void put_member(std::string& json, std::string_view start, const Value& value) {
    json.append(start).append(json_text(value));
}

// REQUIRES: the word needs no escape.
void put_word(std::string& json, std::string_view start, std::string_view word) {
    json.append(start).append(1, '"').append(word).append(1, '"');
}

void put_flag(std::string& json, std::string_view start, bool flag) {
    json.append(start).append(flag ? "true" : "false");
}

void append_step(std::string& json, const TaskStep& step) {
    const auto& [name, kind, value, details, at_ms] = step;
    if (kind == TaskStepKind::owned) return put_member(json, {}, document_of(step));
    put_member(json, R"({"name":)", name);
    put_word(json, R"(,"kind":)", name_of(kind));
    put_member(json, R"(,"value":)", value);
    put_member(json, R"(,"details":)", details);
    put_member(json, R"(,"at_ms":)", number_value(at_ms));
    json += '}';
}

void append_choice(std::string& json, const TaskChoice& choice) {
    const auto& [number, how, name, kind, inside, value, open, concurrent, retries, failures,
                 before_save] = choice;
    put_member(json, R"({"number":)", number_value(number));
    put_word(json, R"(,"how":)", name_of(how));
    if (!name.empty()) put_member(json, R"(,"name":)", name);
    if (kind != TaskStepKind{}) put_word(json, R"(,"kind":)", name_of(kind));
    if (!inside.empty()) put_member(json, R"(,"inside":)", inside);
    if (!value.is_null()) put_member(json, R"(,"value":)", value);
    if (open / std::chrono::milliseconds{1} != 0)
        put_member(json, R"(,"open_ms":)", ms_value(open));
    if (concurrent) json += R"(,"concurrent":true)";
    if (retries) json += R"(,"retries":true)";
    if (failures != 0) put_member(json, R"(,"failures":)", number_value(failures));
    if (before_save) json += R"(,"before_save":true)";
    json += '}';
}

void append_call(std::string& json, const RecordedCall& call) {
    const auto& [name, kind, owned, inside, mark, build, left, before_save, newest, has_result,
                 failed, built_on, owed, unless_saved] = call;
    put_member(json, R"({"name":)", name);
    put_word(json, R"(,"kind":)", owned.empty() ? name_of(kind) : std::string_view(owned));
    put_member(json, R"(,"inside":)", inside);
    put_member(json, R"(,"mark":)", mark);
    put_member(json, R"(,"build":)", build);
    put_flag(json, R"(,"left":)", left);
    put_flag(json, R"(,"before_save":)", before_save);
    put_flag(json, R"(,"newest":)", newest);
    put_flag(json, R"(,"has_result":)", has_result);
    put_flag(json, R"(,"failed":)", failed);
    put_flag(json, R"(,"built_on":)", built_on);
    put_flag(json, R"(,"owed":)", owed);
    put_flag(json, R"(,"unless_saved":)", unless_saved);
    json += '}';
}

template <class T>
void append_items(std::string& json, std::string_view start, const std::vector<T>& items,
                  void (*append)(std::string&, const T&)) {
    json += start;
    for (const T& item : items) {
        if (&item != items.data()) json += ',';
        append(json, item);
    }
    json += ']';
}

void append_replay(std::string& json, const TaskReplay& replay) {
    Value::Map rest{{"sent_ms", number_value(replay.sent_ms)}};
    each_field(replay, [&]<class Field>(std::string_view name, const Field& field) {
        if (name == "choices" || name == "path" || name == "sent_ms") return;
        rest[shown_name<Field>(name)] = shown(name, field);
    });
    put_member(json, R"(,"replay":)", std::move(rest));
    json.pop_back();
    append_items(json, R"(,"choices":[)", replay.choices, append_choice);
    append_items(json, R"(,"path":[)", replay.path, append_call);
    json += '}';
}

}  // namespace

// All ones until the node has looked for the first time.
Value::Map document_of(const Status& status) {
    Value::Map document = all_fields(status);
    if (status.free_bytes == UINT64_MAX) document["free_bytes"] = Value();
    return document;
}

Value::Map document_of(const MemberEvent& event) {
    return is_mark(event.phase) ? phase_alone(event.phase) : all_fields(event);
}

Value::Map document_of(const Entry& entry) {
    Value::Map document = all_fields(entry);
    document.erase("sum");
    const bool is_undecided = entry.type == KeyType::last_writer && entry.values.size() > 1;
    if (entry.type == KeyType::multi_value || is_undecided) {
        document["siblings"] = document["values"];
    }
    document.erase("values");
    if (entry.type != KeyType::strict) {
        document.erase("acts");
        document.erase("behind");
    }
    if (!entry.unavailable) document.erase("unavailable");
    if (Value value = entry.value(); !entry.unavailable || !value.is_null())
        document["value"] = std::move(value);
    return document;
}

Value::Map document_of(const Written& written) {
    Value::Map document{{"version", written.version}, {"copies", number_value(written.copies)}};
    if (!written.values.empty()) document["values"] = written.values;
    if (written.sequence == 0) return document;
    document["node"] = written.node;
    document["sequence"] = number_value(written.sequence);
    return document;
}

Value::Map document_of(const PastChange& change) {
    Value::Map document = all_fields(change);
    if (change.act.empty()) document.erase("act");
    if (change.sequence == 0) document.erase("sequence");
    if (change.value_gone) document.erase("value");
    return document;
}

Value::Map document_of(const StateChange& change) {
    if (is_mark(change.phase)) return phase_alone(change.phase);
    if (change.phase == Phase::change) {
        Value::Map fields = all_fields(change);
        if (!change.partial) fields.erase("partial");
        return fields;
    }
    Value::Map document = phase_alone(change.phase);
    document["entry"] = document_of(change.entry);
    return document;
}

Value::Map document_of(const RegisterState& state) {
    Value::Map document = all_fields(state);
    document["present"] = state.value.has_value();
    document["operation"] = text_or_null(operation_text(state.operation));
    return document;
}

Value::Map document_of(const TaskOffer& offer) {
    Value::Map document = all_fields(offer);
    document.erase(shown_name<std::uint64_t>("at_ms"));
    document["at_ms"] = number_value(offer.at_ms);
    for (const char* unstored : {"if_dead", "source", "quorum"}) document.erase(unstored);
    return document;
}

Value::Map document_of(const TaskInfo& task) {
    Value::Map document = all_fields(task);
    if (!task.result) document.erase("result");
    if (!task.diverged) document.erase("diverged");
    if (!task.owner) document.erase("owner");
    if (!task.requeued) document.erase("requeued");
    if (!task.repeatable) document.erase("repeatable");
    if (task.fresh_starts == 0) document.erase("fresh_starts");
    if (!task.offer) document.erase("offer");
    if (task.discarded_steps == 0) document.erase("discarded_steps");
    const TaskCause cause = task.state == TaskState::dead ? task_cause(task.why) : TaskCause::none;
    if (cause != TaskCause::none) document["cause"] = std::string(name_of(cause));
    document["scheduled_at"] = time_value(scheduled_ms(task.key));
    return document;
}

Value::Map document_of(const Task& task) {
    return document_of(task.assignment());
}

Value::Map document_of(const Assignment& task) {
    Value::Map document = without_history(task);
    if (!task.steps.empty()) document["steps"] = shown("steps", task.steps);
    if (task.replay) document["replay"] = document_of(*task.replay);
    return document;
}

std::string assignment_json(const Assignment& task) {
    std::string json = json_text(without_history(task));
    json.pop_back();
    if (!task.steps.empty()) append_items(json, R"(,"steps":[)", task.steps, append_step);
    if (task.replay) append_replay(json, *task.replay);
    json += '}';
    return json;
}

Value::Map document_of(const TaskStep& step) {
    Value::Map document = all_fields(step);
    document.erase(shown_name<std::uint64_t>("at_ms"));
    document["at_ms"] = number_value(step.at_ms);
    if (step.kind == TaskStepKind::owned) document["kind"] = step.details["kind"];
    if (const auto decision = decision_of(step)) document["value"] = document_of(*decision);
    return document;
}

Value::Map document_of(const TaskStepInfo& info) {
    return with_owned_kind(info);
}

Value::Map document_of(const TaskWaitInfo& info) {
    return with_owned_kind(info);
}

Value::Map document_of(const TaskChoice& choice) {
    static const Value::Map defaults = all_fields(TaskChoice{});
    Value::Map document = all_fields(choice);
    for (const auto& [name, value] : defaults) {
        if (name != "number" && name != "how" && document[name] == value) document.erase(name);
    }
    return document;
}

Value::Map document_of(const RecordedCall& call) {
    Value::Map document = all_fields(call);
    if (!call.owned.empty()) document["kind"] = call.owned;
    document.erase("owned");
    return document;
}

Value::Map document_of(const TaskReplay& replay) {
    Value::Map document = all_fields(replay);
    document.erase(shown_name<std::uint64_t>("sent_ms"));
    document["sent_ms"] = number_value(replay.sent_ms);
    return document;
}

Value::Map document_of(const Award& award, TaskStop why) {
    return {{"id", award.task}, {"epoch", award.epoch}, {"why", std::string(name_of(why))}};
}

Value amount_value(LimitAmount amount) {
    constexpr std::int64_t exact_below = 1'000'000'000'000'000;  // 15 digits
    if (amount.millionths % LimitAmount::one == 0) return amount.millionths / LimitAmount::one;
    if (amount.millionths >= exact_below) return amount.text();
    return static_cast<double>(amount.millionths) / static_cast<double>(LimitAmount::one);
}

Value::Map values_by_name(const std::vector<TaskStep>& steps) {
    Value::Map values;
    for (const TaskStep& step : steps) values[step.name] = step.value;
    return values;
}

std::string operation_text(const std::string& operation) {
    const bool plain = std::ranges::all_of(
        operation, [](unsigned char byte) { return byte > 0x20 && byte < 0x7f; });
    if (plain && !operation.starts_with("hex:")) return operation;
    return "hex:" + to_hex(view_of(operation));
}

std::string operation_from(const std::string& text) {
    if (!text.starts_with("hex:")) return text;
    const std::string_view digits = std::string_view(text).substr(4);
    const auto bytes = is_lower_hex(digits) ? from_hex(digits) : std::nullopt;
    return bytes ? std::string(bytes->begin(), bytes->end()) : text;
}

// JSON without the outer quotes of a plain text, so that a shell can use it.
std::string value_line(const Value& value) {
    if (const auto* text = value.as<std::string>()) return printable(*text);
    return printable(json_text(value));
}

std::string holder_text(const Value& lease) {
    std::string holder = printable(text_at(lease, "holder"));
    if (!holder.empty()) return holder;
    const std::string session = text_at(lease, "session");
    return session.empty() ? "somebody" : "session " + session.substr(0, 8);
}

}  // namespace starling::cli
