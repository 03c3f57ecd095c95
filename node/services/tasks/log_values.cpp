#include "node/services/tasks/log_values.hpp"

#include "base/value_codec.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/receipt.hpp"
#include "node/services/tasks/declarations.hpp"
#include "node/services/tasks/divergence.hpp"
#include "node/services/tasks/task_values.hpp"

#include <algorithm>
#include <map>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t summarized_step_bytes = 16 * 1024;

Value logged_value(const Bytes& bytes) {
    return bytes.empty() ? Value() : detail::unpacked(bytes);
}

TaskStepInfo shown_step(const auction::LogEntry& entry) {
    TaskStepInfo info{entry.name, entry.kind, entry.recorded_ms, entry.value.size()};
    const auto blob = BlobRef::from_encoded(entry.value);
    if (blob) info.bytes = blob->bytes;
    if (!entry.value.empty() && !blob && info.bytes <= summarized_step_bytes) {
        info.summary = value_in_brief(logged_value(entry.value));
    }
    const Value details = logged_value(entry.details);
    if (entry.kind == TaskStepKind::event && details.is_null()) info.summary = "timed out";
    if (const auto* owned = details["kind"].as<std::string>()) {
        info.owned = *owned;
        info.summary = "undecided";
        for (const char* field : {"key", "amount", "decided"}) {
            const auto* text = details[field].as<std::string>();
            if (text != nullptr) info.summary = *text;
        }
        return info;
    }
    if (entry.kind < TaskStepKind::subtask) return info;
    if (const auto* id = details["id"].as<std::string>()) info.task = *id;
    const auto* state = details["state"].as<std::string>();
    if (state != nullptr && *state != "done") info.summary = *state;
    return info;
}

TaskStep step_in(const CallHistory& history, const auction::LogEntry& entry) {
    const CallRecord* call = is_handler_entry(entry) ? history.find(entry.name) : nullptr;
    if (call == nullptr || call->opening == nullptr) return public_step(entry);
    Decoder decoder;
    const auto wait = decoded<auction::Wait>(decoder, call->opening->value);
    return public_step(entry, wait ? wait->until_ms : 0);
}

// Whether the entry is a result that the task has neither replaced nor forgotten.
bool is_kept_result(const CallHistory& history, const auction::LogEntry& entry) {
    if (!is_handler_entry(entry)) return !entry.is_choices();
    const CallRecord* call = history.find(entry.name);
    return call != nullptr && call->result == &entry;
}

TaskStepInfo shown_call(const CallHistory& history, const std::string& name) {
    const CallRecord& call = *history.find(name);
    TaskStepInfo info = call.result != nullptr
                            ? shown_step(*call.result)
                            : TaskStepInfo{name, call.kind, call.failed_in->recorded_ms};
    info.took = call.result != nullptr ? call.result->took : call.failed_after;
    if (call.result != nullptr && call.opening != nullptr) {
        const std::uint64_t opened_ms = std::min(call.opening->recorded_ms, info.recorded_ms);
        info.took = std::chrono::milliseconds{info.recorded_ms - opened_ms};
    }
    info.failures = call.failures;
    if (call.kind == TaskStepKind::owned && call.opening != nullptr) {
        Decoder decoder;
        const auto wait = decoded<auction::Wait>(decoder, call.opening->value);
        if (wait) info.owned = name_of(wait->owned);
    }
    info.error = call.error;
    return info;
}

// The steps whose last try began and has no outcome, each with the entry that says so.
std::map<std::string, const auction::LogEntry*> interrupted_steps(
    const auction::LogEntries& entries, const CallHistory& history) {
    std::map<std::string, const auction::LogEntry*> begun;
    Decoder decoder;
    for (const auction::LogEntry& entry : entries) {
        if (!entry.is_choices()) continue;
        const auto logged = decoded<auction::LoggedChoices>(decoder, entry.details);
        if (!logged) continue;
        for (const TaskChoice& choice : logged->choices) {
            begun.erase(choice.name);
            if (choice.how == ChoiceKind::began) begun[choice.name] = &entry;
        }
    }
    std::erase_if(begun, [&](const auto& each) {
        const CallRecord* call = history.find(each.first);
        return call == nullptr || call->kind != TaskStepKind::step || call->result != nullptr;
    });
    return begun;
}

// The code of each receipt since the last save or rejection, by the key of its step and its id.
using ReceiptCodes = std::map<std::string, std::map<std::string, std::string>>;

ReceiptCodes receipt_codes(const auction::LogEntries& log) {
    ReceiptCodes codes;
    Decoder decoder;
    for (const auction::LogEntry& entry : log) {
        if (entry.kind == TaskStepKind::check) codes.clear();
        if (!entry.is_choices()) continue;
        const auto logged = decoded<auction::LoggedChoices>(decoder, entry.details);
        if (logged && logged->has_saved) codes.clear();
        if (!logged || logged->receipts.empty()) continue;
        const auto part = decoded<LoggedReceipts>(decoder, logged->receipts);
        if (!part) continue;
        for (const Receipt& receipt : part->receipts) {
            codes[part->step][receipt.id] = receipt.code;
            if (receipt.state == ReceiptState::refused) codes[part->step].erase(receipt.id);
        }
    }
    return codes;
}

// A client may name any step as the outer one, so the walk must survive a cycle.
bool is_inside_finished_step(const CallHistory& history, const CallRecord& call) {
    const CallRecord* outer = history.find(call.inside);
    for (std::size_t left = history.calls().size(); outer != nullptr && left > 0; --left) {
        if (outer->result != nullptr) return true;
        outer = history.find(outer->inside);
    }
    return false;
}

// A step with receipts and no result is half done. It belongs to the path although a crash has lost
// its choices, or a retry has struck them.
void add_half_done(TaskReplay& replay, const auction::Assignment& awarded,
                   const CallHistory& history) {
    const auction::Record& task = awarded.record;
    for (const auto& step : receipt_codes(*awarded.log)) {
        const std::string& key = step.first;
        const auto& codes = step.second;
        const auto has_key = [&](const std::string& name) {
            return history.key_of(task.id, task.key_scope(), name).key == key;
        };
        std::string name = key.substr(key.find('/') + 1);
        if (!has_key(name)) name = name.substr(0, name.rfind('@'));
        if (!has_key(name)) name = name.substr(0, name.rfind("/restart-"));
        const CallRecord* record = history.find(name);
        if (codes.empty() || !has_key(name) || (record != nullptr && record->result != nullptr))
            continue;
        auto call = std::ranges::find(replay.path, name, &RecordedCall::name);
        if (call == replay.path.end()) {
            const CallRecord lost = record == nullptr ? CallRecord() : *record;
            if (is_inside_finished_step(history, lost)) continue;
            call = replay.path.insert(call, {.name = name,
                                             .kind = TaskStepKind::step,
                                             .inside = lost.inside,
                                             .mark = lost.mark.value,
                                             .build = lost.mark.build,
                                             .left = true});
        }
        if (call->built_on) continue;
        const auto* given = call->mark.as<Value::Map>();
        Value::Map mark = given == nullptr ? Value::Map() : *given;
        mark["receipts"] = codes.begin()->second;
        call->mark = std::move(mark);
    }
}

}  // namespace

Result<Bytes> stored_value(Blobs& blobs, const Value& value, std::size_t inline_max,
                           const Turn& turn) {
    auto bytes = detail::packed(value, limits::large_value_bytes);
    if (!bytes || bytes->size() <= inline_max) return bytes;
    const auto blob = blobs.put(std::move(*bytes), turn);
    if (!blob) return tl::unexpected(blob.error());
    return value_bytes(blob->value());
}

TaskStep public_step(const auction::LogEntry& entry, std::uint64_t until_ms) {
    TaskStep step{entry.name, entry.kind, logged_value(entry.value), logged_value(entry.details),
                  entry.recorded_ms};
    const Value& details = step.details;
    if (details.is_null() && until_ms != 0) step.at_ms = until_ms;
    for (const char* field : {"published_ms", "ended_ms"}) {
        const auto* time = details[field].as<std::int64_t>();
        if (time != nullptr && *time > 0) step.at_ms = static_cast<std::uint64_t>(*time);
    }
    return step;
}

CallHistory history_of(const std::shared_ptr<const auction::LogEntries>& log,
                       const auction::Epoch& epoch) {
    using Entries = std::span<const auction::LogEntry>;
    return {log == nullptr ? Entries() : Entries(*log), epoch.life()};
}

Assignment plain_assignment(const auction::Assignment& awarded) {
    const auction::TaskSpec& spec = awarded.record.spec;
    return {award_text(awarded.record.id, awarded.epoch),
            spec.skill,
            detail::unpacked(spec.payload),
            spec.key,
            plain_trace(spec.trace),
            awarded.attempt,
            spec.deadline,
            spec.run_limit,
            spec.agent,
            awarded.deadline_left};
}

Assignment next_assignment(const auction::Shown& shown, auction::LogEntries entries,
                           const auction::Acceptances& acceptances) {
    const auction::TaskView& view = *shown.view;
    const auction::Record& task = *shown.record;
    auction::Assignment awarded{.worker = {},
                                .record = task,
                                .epoch = view.epoch,
                                .deadline_left = view.deadline_left,
                                .head = shown.head};
    if (shown.head != nullptr && shown.head->epoch.life() < task.restart.life) {
        entries.push_back(
            auction::LoggedChoices{.life = task.restart.life, .restart = task.restart.step}.entry(
                0));
    }
    const bool is_dead = view.state == TaskState::dead;
    if (!is_dead && !view.attempts.empty()) {
        const std::uint32_t runs = view.attempts.back().run;
        awarded.attempt +=
            runs - std::min(runs, shown.head == nullptr ? 0 : shown.head->suspensions);
    }
    awarded.log = std::make_shared<const auction::LogEntries>(std::move(entries));
    CallHistory history(*awarded.log, is_dead ? view.epoch.next_life() : view.epoch.life());
    history.take_second_rules();
    Assignment next = plain_assignment(awarded);
    next.award.epoch.clear();
    if (!task.spec.key.empty()) next.replay = history.replay(task.id, task.key_scope());
    add_log(next, awarded, history);
    if (next.replay) static_cast<void>(take_over(*next.replay, awarded, history, {acceptances}));
    return next;
}

void add_log(Assignment& assignment, const auction::Assignment& awarded,
             const CallHistory& history) {
    if (awarded.head != nullptr) assignment.saved = logged_value(awarded.head->saved);
    if (awarded.log == nullptr) return;
    if (assignment.replay) add_half_done(*assignment.replay, awarded, history);
    for (const auction::LogEntry& entry : *awarded.log) {
        if (!is_kept_result(history, entry)) continue;
        if (is_handler_entry(entry) && history.result_of(*history.find(entry.name)) == nullptr)
            continue;
        TaskStep step = step_in(history, entry);
        if (entry.kind == TaskStepKind::dependency) {
            assignment.inputs.push_back(std::move(step));
        } else if (entry.kind != TaskStepKind::check) {
            assignment.steps.push_back(std::move(step));
        } else if (const auto* reason = step.value.as<std::string>()) {
            if (assignment.feedback.size() < limits::page_items)
                assignment.feedback.push_back(*reason);
        }
    }
}

const Bytes& position_for(const auction::Record& task, const auction::HeadPtr& head) {
    return head == nullptr || head->position.empty() ? task.spec.position : head->position;
}

void show_log(TaskInfo& info, const auction::LogEntries& entries, const auction::Binding& binding,
              const auction::QuoteTable& bids) {
    const CallHistory history(entries, 0);
    std::vector<std::pair<const auction::LogEntry*, std::string>> shown;
    for (const auction::LogEntry& entry : entries) {
        if (is_kept_result(history, entry)) {
            shown.emplace_back(&entry, entry.name);
        } else if (!entry.is_opening && !entry.is_choices() && info.step_count > 0) {
            --info.step_count;
        }
    }
    std::map<std::string, const auction::LogEntry*> interrupted;
    if (info.state == TaskState::cancelled || info.state == TaskState::dead)
        interrupted = interrupted_steps(entries, history);
    for (const auto& [name, call] : history.calls()) {
        if (const auto begun = interrupted.find(name); begun != interrupted.end()) {
            shown.emplace_back(begun->second, name);
        } else if (call.result == nullptr && !call.error.empty()) {
            shown.emplace_back(call.failed_in, name);
        }
    }
    std::ranges::sort(shown);
    for (const auto& [entry, name] :
         std::span(shown).last(std::min(shown.size(), limits::steps_shown))) {
        if (interrupted.contains(name)) {
            info.steps.push_back({.name = name,
                                  .recorded_ms = entry->recorded_ms,
                                  .failures = history.find(name)->failures,
                                  .error = "interrupted"});
            continue;
        }
        const bool is_call = is_handler_entry(*entry) || entry->is_choices();
        info.steps.push_back(is_call ? shown_call(history, name) : shown_step(*entry));
    }
    if (info.state == TaskState::done) return;
    info.diverged = shown_divergence(info, binding, bids, history.divergence());
    info.failed_step = history.last_failure().step;
    info.traceback = history.last_failure().traceback;
}

std::optional<TaskStep> step_named(const auction::LogEntries& entries, const std::string& name) {
    const CallHistory history(entries, 0);
    for (auto entry = entries.rbegin(); entry != entries.rend(); ++entry) {
        if (entry->name == name && is_kept_result(history, *entry)) return step_in(history, *entry);
    }
    return std::nullopt;
}

Error needs_key(const std::string& what) {
    return {ErrorCode::invalid, "needs_key", what + " needs a task with a key",
            "offer the task with a key", Changed::no};
}

}  // namespace starling::node
