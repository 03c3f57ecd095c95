#include "node/services/steps/run_steps.hpp"

#include "base/blob_ref.hpp"
#include "base/characters.hpp"
#include "node/kit/public_values.hpp"
#include "node/services/events/event_values.hpp"
#include "node/services/steps/choice_rules.hpp"
#include "node/services/tasks/declarations.hpp"
#include "node/services/tasks/log_values.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace starling::node {
namespace {

Error steps_full(std::string message) {
    return {ErrorCode::invalid, "steps_full", std::move(message),
            "finish the task, and continue its work in a new one", Changed::no};
}

Error too_many_step_bytes() {
    return steps_full("the payload, steps and saved value of the task would exceed 64 MiB");
}

std::optional<Error> fault_in_event_wait(const TaskWait& wait) {
    if (wait.types.empty() || wait.types.size() > auction::wait_types_max) {
        return step_malformed("a wait for an event needs 1 to 16 types");
    }
    for (const std::string& type : wait.types) {
        if (check_event(type, Value::Map{})) continue;
        return step_malformed("'" + printable(auction::cut_text(type)) +
                              "' is not an event type; a wait takes no wildcards");
    }
    if (wait.subject.size() <= limits::name_bytes) return std::nullopt;
    return step_malformed("the subject of an event has at most 256 bytes");
}

}  // namespace

Error step_malformed(std::string message) {
    return {ErrorCode::invalid, "step_malformed", std::move(message), {}, Changed::no};
}

Error wait_unknown(const std::string& name) {
    return {
        ErrorCode::invalid, "wait_unknown",
        "this attempt has no step or open wait named '" + printable(auction::cut_text(name)) + "'",
        "open the wait first, in every run", Changed::no};
}

std::optional<Error> fault_in_wait(const TaskWait& wait) {
    using Kind = TaskStepKind;
    if (wait.kind < Kind::sleep || wait.kind > Kind::subtask) {
        return step_malformed(
            "the kind of a wait is sleep, event, human, subtask, lock, reservation or vote");
    }
    const bool has_filter = !wait.types.empty() || !wait.subject.empty() || wait.since_ms != 0;
    const bool fits = wait.question.has_value() == (wait.kind == Kind::human) &&
                      wait.task.has_value() == (wait.kind == Kind::subtask) &&
                      (wait.kind == Kind::event ||
                       (!has_filter && wait.duration.has_value() == (wait.kind == Kind::sleep)));
    if (!fits) {
        constexpr auto fields = std::to_array<std::string_view>(
            {"a duration", "types, a subject, a start and a timeout", "a question", "a task"});
        return step_malformed("a wait of the kind " + std::string(name_of(wait.kind)) + " takes " +
                              std::string(fields.at(static_cast<std::size_t>(wait.kind) - 1)) +
                              ", and nothing else");
    }
    if (wait.duration > limits::task_wait_max)
        return step_malformed("a wait lasts at most 366 days");
    if ((wait.question && !wait.question->id.empty()) || (wait.task && !wait.task->key.empty())) {
        return step_malformed("the node chooses the id of a wait's question or subtask");
    }
    return wait.kind == Kind::event ? fault_in_event_wait(wait) : std::nullopt;
}

bool is_allowed_in_doubt(const RunSteps& run, const StepRecordAsk& ask, const std::string& key) {
    std::set<std::string> seen{ask.step};
    for (std::vector left{ask.step}; !left.empty();) {
        const std::string name = std::move(left.back());
        left.pop_back();
        if (run.key_of(name) == key) return false;
        const CallRecord* call = run.history.find(name);
        if (call == nullptr) continue;
        for (const std::string& inner : call->nested) {
            if (seen.insert(inner).second) left.push_back(inner);
        }
    }
    return true;
}

TaskStep NamedStep::ended() const {
    return public_step(*result, wait ? wait->until_ms : 0);
}

RunSteps::RunSteps(const auction::Award& given, const auction::RunState& state)
    : award(given),
      epoch(state.epoch),
      number(state.number),
      key_scope(state.record->key_scope()),
      log(state.log),
      whole_log(state.whole_log),
      history(history_of(log, epoch)),
      spent(state),
      bytes_(state.payload_bytes) {
    if (state.head != nullptr) {
        bytes_ += state.head->bytes;
        saved_bytes_ = whole_size(state.head->saved);
    }
    Decoder decoder;
    for (const auto& [name, call] : history.calls()) {
        if (call.opening == nullptr && call.result == nullptr) continue;
        NamedStep& step = steps[name] = {call.kind};
        if (call.opening != nullptr) {
            step.wait = decoded<auction::Wait>(decoder, call.opening->value);
            const bool is_withdrawn = call.was_given_up && call.kind == TaskStepKind::human;
            step.is_of_earlier_life = is_withdrawn || !counts_in_life(*call.opening, epoch.life());
        }
        if (const auction::LogEntry* result = history.result_of(call)) {
            step.result = *result;
            note_event(*result);
            note_lock(*result);
            makes_progress = false;
        }
        if (call.kind == TaskStepKind::owned && (call.was_given_up || call.result != nullptr)) {
            step.is_of_earlier_life = true;
        }
        if (call.needs_release && step.wait) releasing.emplace(name, *step.wait);
    }
    for (const auction::LogEntry* result : history.discarded()) note_event(*result);
}

NamedStep* RunSteps::find(const std::string& name) {
    const auto found = steps.find(name);
    return found == steps.end() ? nullptr : &found->second;
}

std::optional<Error> RunSteps::fault_in_name(const std::string& name, TaskStepKind kind) {
    if (name.empty() || name.size() > limits::name_bytes) {
        return step_malformed("the name of a step has 1 to 256 bytes");
    }
    if (const NamedStep* known = find(name)) {
        if (known->kind == kind) return std::nullopt;
        return Error{ErrorCode::conflict, "step_repeated",
                     "the task already has a step of the kind " +
                         std::string(name_of(known->kind)) + " named '" + printable(name) + "'",
                     "give each step of a task its own name", Changed::no};
    }
    if (steps.size() < limits::task_steps) return std::nullopt;
    return steps_full("the task has 10,000 steps, which is its limit");
}

Result<NamedStep*> RunSteps::claim(const std::string& name, TaskStepKind kind) {
    if (auto fault = fault_in_name(name, kind)) return tl::unexpected(std::move(*fault));
    return &steps.try_emplace(name, NamedStep{kind}).first->second;
}

std::optional<Error> RunSteps::choose(const TaskChoice& choice) {
    if (auto fault = fault_in_choice(choice)) return fault;
    if (std::max(history.choice_count(), history.calls().size()) >= limits::task_choices) {
        return steps_full("the task has 100,000 choices, which is its limit");
    }
    auction::LoggedChoices alone;
    alone.choices.push_back(choice);
    const std::size_t bytes = encoded(alone).size();
    if (!has_room(bytes)) return too_many_step_bytes();
    unwritten_bytes_ += bytes;
    unwritten.choices.push_back(std::move(alone.choices.front()));
    if (std::exchange(is_first, false)) unwritten.rules = history.rules();
    may_strike =
        may_strike || choice.how == ChoiceKind::failed || choice.how == ChoiceKind::gave_up;
    if (choice.how == ChoiceKind::began && history.find(choice.name) == nullptr)
        note_new_call(choice);
    history.add(choice);
    spent.on_choice(choice);
    return std::nullopt;
}

// Only the opening of an owned wait tells a reservation from a lock or a vote.
void RunSteps::note_new_call(const TaskChoice& began) {
    const bool is_wait = began.kind != TaskStepKind::step;
    if (!binds_task(began.name, began.kind) || (!is_wait && history.failures().empty())) return;
    has_binding_choice_ = true;
    if (is_wait && began.kind != TaskStepKind::owned &&
        !is_repeatable_wait(began.name, began.kind, {}))
        has_lasting_wait_ = true;
    for (const auto& [name, place] : history.failures()) {
        if (history.calls().at(name).kind == TaskStepKind::step) built_on_.insert(name);
    }
}

bool RunSteps::is_repeatable(const auction::LogEntry& entry,
                             const auction::Takeover& takeover) const {
    if (entry.kind == TaskStepKind::step) return takeover.may_repeat(entry.name);
    const auto step = steps.find(entry.name);
    if (step == steps.end()) return false;
    const NamedStep& wait = step->second;
    const bool reserves = wait.wait ? wait.wait->owned == auction::Owned::reservation
                                    : wait.request && wait.request->reservation;
    return reserves || is_repeatable_wait(entry.name, entry.kind, {});
}

void RunSteps::take_binding(auction::LogChange& change, const auction::Takeover* takeover) {
    const bool records = change.entry && binds_task(change.entry->name, change.entry->kind);
    change.binds = std::exchange(has_binding_choice_, false) || change.saved || records;
    const auto may_repeat = [&](const std::string& step) { return takeover->may_repeat(step); };
    change.is_repeatable = takeover != nullptr && !change.saved && !has_lasting_wait_ &&
                           (!records || is_repeatable(*change.entry, *takeover)) &&
                           std::ranges::all_of(built_on_, may_repeat);
    change.has_repeatable_result = takeover != nullptr && records &&
                                   change.entry->kind == TaskStepKind::step &&
                                   !change.entry->is_choices() && may_repeat(change.entry->name);
    built_on_.clear();
}

bool RunSteps::note_divergence(Bytes stored) {
    if (stored == history.divergence()) return false;
    if (has_room(stored.size())) unwritten.diverged = std::move(stored);
    return true;
}

bool RunSteps::has_unwritten() const {
    return !unwritten.choices.empty() || !is_same_field(unwritten, {});
}

bool RunSteps::has_room(std::size_t bytes) const {
    return bytes_ + saved_bytes_ + unwritten_bytes_ + bytes <= limits::task_steps_bytes;
}

bool RunSteps::is_batch_full() const {
    return unwritten_bytes_ + unwritten.freed.size() * limits::name_bytes > limits::value_bytes / 2;
}

std::optional<auction::LogEntry> RunSteps::take_unwritten(std::uint64_t now_ms) {
    if (!has_unwritten()) return std::nullopt;
    auction::LoggedChoices logged = std::exchange(unwritten, {});
    logged.life = epoch.life();
    auction::LogEntry entry = logged.entry(now_ms);
    bytes_ += entry.whole_bytes();
    unwritten_bytes_ = 0;
    return entry;
}

BeginReport RunSteps::report_on(const CallsBeginAsk& ask, std::vector<RefusedCall> refused) {
    BeginReport report{.counts = true, .refused = std::move(refused)};
    report.struck = history.struck_by(ask.choices.choices);
    std::set<std::string> reported;
    const auto add_result = [&](const std::string& name, TaskStepKind kind) {
        const NamedStep* step = find(name);
        if (step == nullptr || step->kind != kind || !step->result) return;
        if (reported.insert(name).second) report.steps.push_back(step->ended());
    };
    for (const std::string& name : ask.steps) {
        if (auto fault = fault_in_name(name, TaskStepKind::step)) {
            report.refused.push_back({name, std::move(*fault)});
        } else {
            report.keys.push_back(history.key_of(award.task, key_scope, name));
            add_result(name, TaskStepKind::step);
        }
    }
    for (const TaskWait& wait : ask.waits) add_result(wait.name, wait.kind);
    std::ranges::stable_sort(report.steps, {}, &TaskStep::at_ms);
    return report;
}

void RunSteps::free_event(NamedStep& step) {
    if (step.result && step.result->event != 0) {
        taken_.erase(step.result->event);
        taken_.erase(twins_identity(*step.result));
    }
    step.result.reset();
}

std::optional<Error> RunSteps::admit(const auction::LogEntry& entry) {
    const std::size_t bytes = bytes_ + entry.whole_bytes();
    if (bytes + saved_bytes_ > limits::task_steps_bytes) return too_many_step_bytes();
    bytes_ = bytes;
    spent.on_entry(entry);
    note_event(entry);
    note_lock(entry);
    return std::nullopt;
}

std::optional<Error> RunSteps::admit_saved(const Bytes& saved) {
    if (bytes_ + whole_size(saved) > limits::task_steps_bytes) return too_many_step_bytes();
    saved_bytes_ = whole_size(saved);
    return std::nullopt;
}

void RunSteps::note_lock(const auction::LogEntry& entry) {
    if (entry.kind != TaskStepKind::owned || entry.is_opening) return;
    if (detail::unpacked(entry.details)["kind"] == Value("lock")) locks_.insert(entry.name);
}

bool RunSteps::holds_lock() const {
    return std::ranges::any_of(locks_, [&](const std::string& name) {
        const auto block = history.blocks().all().find(name);
        return block == history.blocks().all().end() || block->second.end == 0;
    });
}

void RunSteps::note_event(const auction::LogEntry& entry) {
    if (entry.event == 0) return;
    const Value details = detail::unpacked(entry.details);
    const auto* type = details["type"].as<std::string>();
    const auto* subject = details["subject"].as<std::string>();
    if (type == nullptr || subject == nullptr) return;
    taken_[twins_identity(entry)] = taken_[entry.event] = {*type, *subject};
}

auction::Wait RunSteps::wait_of(const NamedStep& step) const {
    auction::Wait wait = *step.wait;
    if (wait.kind != TaskStepKind::event) return wait;
    for (const auto& [event, names] : taken_) {
        const bool fits = (wait.subject.empty() || wait.subject == names.second) &&
                          std::ranges::find(wait.types, names.first) != wait.types.end();
        if (!fits) continue;
        wait.taken.resize(wait.taken.size() + 8);
        store_u64(std::span(wait.taken).last<8>(), event);
    }
    return wait;
}

void RunSteps::check(Invariants& found) const {
    std::set<std::uint64_t> events;
    for (const auto& [name, step] : steps) {
        const auto& result = step.result;
        found.require(!result || (result->name == name && result->kind == step.kind),
                      "StepService: a result has the name and the kind of its step");
        found.require(!result || result->event == 0 ||
                          (has_taken(*result) && events.insert(result->event).second),
                      "StepService: an event ends only one wait, and later waits skip it");
        found.require(step.kind != TaskStepKind::step || !(step.wait || step.request),
                      "StepService: a plain step has no wait");
        found.require(step.wait || !(step.is_open || step.follower),
                      "StepService: a wait is recorded before it is open or followed (I2)");
        found.require(!step.request || (!step.is_open && !step.openers.empty()),
                      "StepService: a wait that is being opened has a caller, and is not open");
    }
    found.require(waiting.empty() || waiting.begin()->first > confirmed,
                  "StepService: nothing waits for a change that is confirmed (I4)");
    found.require(after_releases.empty() || !releasing.empty(),
                  "StepService: a call waits for releases only while there are some (I5)");
    for (const auto& [name, wait] : releasing) {
        found.require(steps.contains(name), "StepService: a wait stays known until it is released");
    }
    found.require(unwritten.choices.empty() == (unwritten_bytes_ == 0),
                  "StepService: it counts the bytes of unwritten choices");
}

}  // namespace starling::node
