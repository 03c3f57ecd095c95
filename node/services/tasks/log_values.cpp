#include "node/services/tasks/log_values.hpp"

#include "base/value_codec.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/kit/public_values.hpp"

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
    if (entry.kind < TaskStepKind::subtask) return info;
    if (const auto* id = details["id"].as<std::string>()) info.task = *id;
    const auto* state = details["state"].as<std::string>();
    if (state != nullptr && *state != "done") info.summary = *state;
    return info;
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

bool is_handler_entry(const auction::LogEntry& entry) {
    return entry.kind != TaskStepKind::dependency && entry.kind != TaskStepKind::check;
}

bool counts_in_life(const auction::LogEntry& entry, std::uint32_t life) {
    return entry.only_life.value_or(life) == life;
}

TaskStep public_step(const auction::LogEntry& entry) {
    return {entry.name, entry.kind, logged_value(entry.value), logged_value(entry.details)};
}

void add_log(Assignment& assignment, const auction::Assignment& awarded) {
    if (awarded.head != nullptr) assignment.saved = logged_value(awarded.head->saved);
    if (awarded.log == nullptr) return;
    for (const auction::LogEntry& entry : *awarded.log) {
        if (entry.is_opening || !counts_in_life(entry, awarded.epoch.life())) continue;
        TaskStep step = public_step(entry);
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

std::vector<TaskStepInfo> shown_steps(const auction::LogEntries& entries) {
    std::vector<TaskStepInfo> steps;
    for (auto entry = entries.rbegin(); entry != entries.rend(); ++entry) {
        if (steps.size() == limits::steps_shown) break;
        if (!entry->is_opening) steps.push_back(shown_step(*entry));
    }
    return {steps.rbegin(), steps.rend()};
}

Error needs_key(const std::string& what) {
    return {ErrorCode::invalid, "needs_key", what + " needs a task with a key",
            "offer the task with a key", Changed::no};
}

}  // namespace starling::node
