#include "cli/task_steps/choice_log.hpp"

#include "cli/client/asking.hpp"
#include "server/common/json.hpp"
#include "server/documents/fields.hpp"
#include <starling/task_retry.hpp>

#include <algorithm>
#include <cstdint>
#include <utility>

namespace starling::cli {
namespace {

bool is_gave_up(const Value& choice) {
    return text_at(choice, "how") == "gave_up";
}

}  // namespace

bool is_refused_call(const Value& failed) {
    return flag_at(at(failed, "value"), "refused");
}

Value failure_of_wait(const Value& step) {
    for (const TaskStepKind kind : {TaskStepKind::human, TaskStepKind::subtask}) {
        if (name_of(kind) != text_at(step, "kind")) continue;
        return stored_failure(TaskStep{{}, kind, at(step, "value"), at(step, "details")});
    }
    return {};
}

void ChoiceLog::start(const Value& task) {
    const Value& replay = at(task, "replay");
    if (replay.is_null()) return;
    log_.append("first_choice", Value::Map{{"number", number_at(replay, "next_choice")},
                                           {"suffix", text_at(replay, "key_suffix")}});
    for (const Value& step : list_at(task, "steps")) log_.append("recorded", at(step, "name"));
    for (const Value& choice : list_at(replay, "choices")) {
        const std::string how = text_at(choice, "how");
        if (how == "failed" || how == "gave_up") {
            log_.append(RunLog::kind_for("earlier", text_at(choice, "name")), choice);
        } else if (how != "began") {
            log_.append(how, at(choice, "name"));
            if (flag_at(at(choice, "value"), "read_input")) {
                log_.append("read_input", at(choice, "name"));
            }
        }
    }
}

bool ChoiceLog::continues(const Value& later) {
    const Value& replay = at(later, "replay");
    if (!is_on()) return number_at(replay, "next_choice") == 0;
    const Value start = log_.last("first_choice");
    const std::int64_t first = number_at(start, "number");
    const std::int64_t stored = number_at(replay, "next_choice") - first;
    const Value own = log_.all("choice");
    const auto is_own = [&](const Value& choice) {
        const std::int64_t index = number_at(choice, "number") - first;
        if (index < 0) return true;
        const Value& made = own[static_cast<std::size_t>(index)];
        return at(made, "how") == at(choice, "how") && at(made, "name") == at(choice, "name");
    };
    return !replay.is_null() && text_at(replay, "key_suffix") == text_at(start, "suffix") &&
           stored >= 0 && stored <= std::ssize(*own.as<Value::List>()) &&
           std::ranges::all_of(list_at(replay, "choices"), is_own);
}

bool ChoiceLog::has_earlier(const std::string& name) {
    const std::size_t taken = log_.all(RunLog::kind_for("taken", name)).size();
    return std::ranges::any_of(
        log_.all(RunLog::kind_for("earlier", name), taken),
        [&](const Value& each) { return !(flag_at(each, "before_save") && has_read_saved()); });
}

std::optional<Value> ChoiceLog::take_earlier(const std::string& name) {
    const std::string taken = RunLog::kind_for("taken", name);
    const bool skips_old = has_read_saved();
    for (const Value& each : log_.all(RunLog::kind_for("earlier", name), log_.all(taken).size())) {
        log_.append(taken, {});
        if (skips_old && flag_at(each, "before_save")) continue;
        note_replay();
        return each;
    }
    return std::nullopt;
}

void ChoiceLog::note(std::string_view how, const std::string& name, Value::Map fields) {
    if (!is_on()) return;
    fields.insert({{"how", how}, {"name", name}});
    log_.append("choice", std::move(fields));
}

void ChoiceLog::note_once(std::string_view how, const std::string& name, Value::Map fields) {
    if (log_.has(how, name)) return;
    note(how, name, std::move(fields));
    log_.append(how, name);
}

void ChoiceLog::note_replay() {
    if (!log_.has("replayed", {})) log_.append("replayed", {});
}

void ChoiceLog::note_saved_read() {
    note_replay();
    if (!has_read_saved()) log_.append("saved_read", {});
}

std::size_t ChoiceLog::acknowledged(const Value& award) {
    const std::int64_t stored =
        number_at(award, "next_choice") - number_at(log_.last("first_choice"), "number");
    const Value answered = log_.last(RunLog::kind_for("acknowledged", text_at(award, "epoch")));
    return static_cast<std::size_t>(std::max(stored, number_at(answered, "count")));
}

bool ChoiceLog::has_unsent_gave_up(const Value& award) {
    return std::ranges::any_of(log_.all("choice", acknowledged(award)), is_gave_up);
}

std::size_t ChoiceLog::add_to(Value::Map& body, const Value& award) {
    if (!is_on()) return 0;
    const std::int64_t first = number_at(log_.last("first_choice"), "number");
    std::size_t count = acknowledged(award);
    Value::List unsent = log_.all("choice", count);
    for (Value& choice : unsent) {
        Value::Map numbered = map_of(choice);
        numbered["number"] = first + static_cast<std::int64_t>(count++);
        choice = std::move(numbered);
    }
    if (unsent.empty()) count = 0;
    body["choices"] = std::move(unsent);
    body["replayed"] = log_.has("replayed", {});
    return count;
}

void ChoiceLog::acknowledge(const Value& award, std::size_t count) {
    if (count == 0) return;
    log_.append(RunLog::kind_for("acknowledged", text_at(award, "epoch")),
                Value::Map{{"count", count}});
}

void ChoiceLog::add_to_report(Value::Map& body, std::string_view action) {
    const bool has_calls = !log_.last("step").is_null() || !log_.last("wait").is_null();
    if (!is_on() || !has_calls) return;
    add_to(body, log_.last("award"));
    if (action == "finish") return;
    Value::List kept = *body["choices"].as<Value::List>();
    std::erase_if(kept, is_gave_up);
    body["choices"] = std::move(kept);
}

}  // namespace starling::cli
