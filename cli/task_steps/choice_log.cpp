#include "cli/task_steps/choice_log.hpp"

#include "cli/client/asking.hpp"
#include "cli/task_steps/step_client.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/documents/fields.hpp"
#include <starling/task_retry.hpp>

#include <algorithm>
#include <cstdint>
#include <set>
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

Value enclosing_try() {
    return Value::Map{{"step", environment_value(step_name_variable).value_or("")},
                      {"context", environment_value("STARLING_STEP_CONTEXT").value_or("")}};
}

void ChoiceLog::start(const Value& task) {
    const Value& replay = at(task, "replay");
    log_.append("first_choice", Value::Map{{"number", number_at(replay, "next_choice")},
                                           {"suffix", text_at(replay, "key_suffix")},
                                           {"spares", number_at(replay, "rules") >= 2}});
    for (const Value& call : list_at(replay, "path")) {
        if (flag_at(call, "built_on")) log_.append("built_on", at(call, "name"));
    }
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
    return text_at(replay, "key_suffix") == text_at(start, "suffix") && stored >= 0 &&
           stored <= std::ssize(*own.as<Value::List>()) &&
           std::ranges::all_of(list_at(replay, "choices"), is_own);
}

// A choice is used up once it is taken, except for another try of the step that took it.
std::optional<std::size_t> ChoiceLog::next_earlier(const std::string& name) {
    const Value::List earlier = log_.all(RunLog::kind_for("earlier", name));
    if (earlier.empty()) return std::nullopt;
    const Value here = enclosing_try();
    std::set<std::int64_t> used;
    for (const Value& each : log_.all(RunLog::kind_for("taken", name))) {
        const Value& by = at(each, "by");
        if (by.is_null() || by == here || at(by, "step") != at(here, "step"))
            used.insert(number_at(each, "index"));
    }
    const bool skips_old = has_read_saved();
    for (std::size_t index = 0; index < earlier.size(); ++index) {
        const bool is_old = skips_old && flag_at(earlier[index], "before_save");
        if (!is_old && !used.contains(static_cast<std::int64_t>(index))) return index;
    }
    return std::nullopt;
}

// A step with its own attempts is not tried again inside a run, so it has nothing to repeat.
void ChoiceLog::mark_taken(const std::string& name, std::size_t index, const Value& choice) {
    const bool may_repeat = !choice.is_null() && !flag_at(choice, "retries") &&
                            flag_at(log_.last("first_choice"), "spares");
    log_.append(RunLog::kind_for("taken", name),
                Value::Map{{"index", index}, {"by", may_repeat ? enclosing_try() : Value()}});
}

bool ChoiceLog::has_earlier(const std::string& name) {
    return next_earlier(name).has_value();
}

std::optional<Value> ChoiceLog::take_earlier(const std::string& name) {
    const auto index = next_earlier(name);
    if (!index) return std::nullopt;
    Value choice = log_.all(RunLog::kind_for("earlier", name), *index).front();
    mark_taken(name, *index, choice);
    note_replay();
    return choice;
}

bool ChoiceLog::has_fallback(const std::string& name) {
    return log_.has("built_on", name) && log_.last(RunLog::kind_for("setback", name)).is_null();
}

void ChoiceLog::note_setback(const std::string& name, const Value::Map& choice,
                             const std::string& step) {
    Value::Map sent = choice;
    sent.erase("failures");
    if (!step.empty()) {
        // Any other failure that has left the command was its last call, so nothing is built on it.
        Value::Map value = map_of(at(sent, "value"));
        const Value inner = log_.last("outcome");
        const bool is_raised = text_at(inner, "raised_in") == step;
        value["escaped"] = is_raised ? Value::List{at(inner, "name")} : Value::List();
        sent["value"] = std::move(value);
        log_.append("try_ended", step);
        log_.append("excused", name);  // the calls inside it are no longer owed
    }
    note(text_at(choice, "how"), name, std::move(sent));
    log_.append(RunLog::kind_for("setback", name), true);
    // A call that ends after its step was only stopped with it.
    const Value context = at(enclosing_try(), "context");
    if (context == Value("") || log_.has("try_ended", context)) return;
    if (step.empty() && !is_gave_up(choice)) return;  // the node repeats the result of a wait
    const std::string earlier = RunLog::kind_for("earlier", name);
    mark_taken(name, log_.all(earlier).size(), choice);
    log_.append(earlier, choice);
}

std::optional<std::size_t> ChoiceLog::last_setback(const std::string& step) {
    if (log_.last(RunLog::kind_for("setback", step)).is_null()) return std::nullopt;
    const Value::List own = log_.all("choice");
    for (std::size_t index = own.size(); index-- > 0;) {
        const bool is_setback = is_gave_up(own[index]) || text_at(own[index], "how") == "failed";
        if (text_at(own[index], "name") != step || !is_setback) continue;
        if (log_.has("strikes_taken", index)) break;
        return index;
    }
    return std::nullopt;
}

void ChoiceLog::take_strikes(const Value& report, std::size_t setback) {
    const std::int64_t number =
        number_at(log_.last("first_choice"), "number") + static_cast<std::int64_t>(setback);
    for (const Value& struck : list_at(report, "struck")) {
        if (number_at(struck, "number") != number) continue;
        const std::string name = text_at(struck, "name");
        const std::size_t count = log_.all(RunLog::kind_for("earlier", name)).size();
        const std::size_t first = is_gave_up(struck) && count > 0 ? count - 1 : 0;
        for (std::size_t index = first; index < count; ++index) mark_taken(name, index, {});
    }
    log_.append("strikes_taken", setback);
}

void ChoiceLog::note(std::string_view how, const std::string& name, Value::Map fields) {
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

std::size_t ChoiceLog::add_to(Value::Map& body, const Value& award,
                              std::optional<std::size_t> repeated) {
    const std::int64_t first = number_at(log_.last("first_choice"), "number");
    const std::size_t acknowledged_count = acknowledged(award);
    std::size_t count = acknowledged_count;
    Value::List unsent = log_.all("choice", count);
    for (Value& choice : unsent) {
        Value::Map numbered = map_of(choice);
        numbered["number"] = first + static_cast<std::int64_t>(count++);
        choice = std::move(numbered);
    }
    if (unsent.empty()) count = 0;
    if (repeated && *repeated < acknowledged_count) {
        Value::Map numbered = map_of(log_.all("choice", *repeated).front());
        numbered["number"] = first + static_cast<std::int64_t>(*repeated);
        unsent.emplace(unsent.begin(), std::move(numbered));
    }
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
    if (!has_calls) return;
    add_to(body, log_.last("award"));
    if (action == "finish") return;
    Value::List kept = *body["choices"].as<Value::List>();
    std::erase_if(kept, is_gave_up);
    body["choices"] = std::move(kept);
}

}  // namespace starling::cli
