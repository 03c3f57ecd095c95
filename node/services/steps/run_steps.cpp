#include "node/services/steps/run_steps.hpp"

#include "base/blob_ref.hpp"
#include "base/characters.hpp"
#include "node/kit/public_values.hpp"
#include "node/services/events/event_values.hpp"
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
        return step_malformed("the kind of a wait is sleep, event, human or subtask");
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

RunSteps::RunSteps(const auction::Award& given, const auction::RunState& state)
    : award(given), epoch(state.epoch), bytes_(state.payload_bytes) {
    if (state.head != nullptr) {
        bytes_ += state.head->bytes;
        saved_bytes_ = whole_size(state.head->saved);
    }
    if (state.log == nullptr) return;
    Decoder decoder;
    for (const auction::LogEntry& entry : *state.log) {
        if (!is_handler_entry(entry)) continue;
        NamedStep& step = steps[entry.name];
        step.kind = entry.kind;
        const bool counts = counts_in_life(entry, epoch.life());
        if (entry.is_opening) {
            step.wait = decoded<auction::Wait>(decoder, entry.value);
            step.is_of_earlier_life = !counts;
        } else if (counts) {
            step.result = entry;
            note_event(entry);
        }
    }
}

NamedStep* RunSteps::find(const std::string& name) {
    const auto found = steps.find(name);
    return found == steps.end() ? nullptr : &found->second;
}

Result<NamedStep*> RunSteps::claim(const std::string& name, TaskStepKind kind) {
    if (name.empty() || name.size() > limits::name_bytes) {
        return tl::unexpected(step_malformed("the name of a step has 1 to 256 bytes"));
    }
    if (NamedStep* known = find(name)) {
        if (known->kind == kind) return known;
        return failure(ErrorCode::conflict, "step_repeated",
                       "the task already has a step of the kind " +
                           std::string(name_of(known->kind)) + " named '" + printable(name) + "'",
                       "give each step of a task its own name");
    }
    if (steps.size() >= limits::task_steps) {
        return tl::unexpected(steps_full("the task has 10,000 steps, which is its limit"));
    }
    return &(steps[name] = {kind});
}

std::optional<Error> RunSteps::admit(const auction::LogEntry& entry) {
    const std::size_t bytes = bytes_ + entry.whole_bytes();
    if (bytes + saved_bytes_ > limits::task_steps_bytes) return too_many_step_bytes();
    bytes_ = bytes;
    note_event(entry);
    return std::nullopt;
}

std::optional<Error> RunSteps::admit_saved(const Bytes& saved) {
    if (bytes_ + whole_size(saved) > limits::task_steps_bytes) return too_many_step_bytes();
    saved_bytes_ = whole_size(saved);
    return std::nullopt;
}

void RunSteps::note_event(const auction::LogEntry& entry) {
    if (entry.event == 0) return;
    const Value details = detail::unpacked(entry.details);
    const auto* type = details["type"].as<std::string>();
    const auto* subject = details["subject"].as<std::string>();
    if (type != nullptr && subject != nullptr) taken_[entry.event] = {*type, *subject};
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

}  // namespace starling::node
