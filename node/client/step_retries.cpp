// The rules for the tries of a step that C++ handlers and shell jobs share.
#include "base/characters.hpp"
#include "base/limits.hpp"
#include "base/moment.hpp"
#include <starling/task_retry.hpp>
#include <starling/task_wait.hpp>

#include <algorithm>

namespace starling {
namespace {

std::string failure_text(const std::string& text) {
    constexpr std::size_t bytes_max = 2048;
    const std::string cut =
        (first_broken(text) == std::string::npos ? text : printable(text)).substr(0, bytes_max);
    return cut.substr(0, first_broken(cut));
}

std::string failure_field(const Value& map, std::string_view key) {
    const auto* text = map[key].as<std::string>();
    return text == nullptr ? "" : *text;
}

}  // namespace

Result<void> StepOptions::check(const std::string& name) const {
    const auto malformed = [](std::string message) {
        return failure(ErrorCode::invalid, "step_malformed", std::move(message));
    };
    constexpr std::size_t suffix_bytes = 16;
    const std::size_t most = limits::name_bytes - (attempts > 1 ? suffix_bytes : 0);
    if (name.empty() || name.size() > most || first_broken(name) != std::string::npos) {
        return malformed("the name of this step must have 1 to " + std::to_string(most) +
                         " bytes of UTF-8");
    }
    if (attempts > attempts_max) return malformed("a step has at most 1,000 attempts");
    const auto [shortest, longest] = std::minmax({backoff_min, backoff_max, run_limit});
    if (shortest.count() >= 0 && longest <= limits::task_wait_max) return {};
    return malformed("the backoff and the run limit of a step must be between zero and 366 days");
}

TaskWait StepOptions::backoff(const std::string& name, std::uint32_t tries,
                              std::uint32_t failures) const {
    const Duration length =
        doubled(backoff_min, std::max(tries, 1U) - 1, std::max(backoff_min, backoff_max));
    return TaskWait::sleep(name + "/retry-" + std::to_string(failures), length);
}

Value::Map stored_failure(const Error& error) {
    return {{"type", failure_text(error.name)},  {"message", failure_text(error.message)},
            {"hint", failure_text(error.hint)},  {"code", name_of(error.code)},
            {"changed", name_of(error.changed)}, {"agent", failure_text(error.agent)},
            {"rule", failure_text(error.rule)}};
}

Error replayed_error(const Value& failure) {
    const auto field = [&](std::string_view key) { return failure_field(failure, key); };
    Error error{ErrorCode::failed, field("type"),  field("message"), field("hint"),
                Changed::no,       field("agent"), field("rule")};
    for (int each = 0; each < static_cast<int>(ErrorCode::failed); ++each) {
        const auto code = static_cast<ErrorCode>(each);
        if (name_of(code) == field("code")) error.code = code;
    }
    for (const Changed changed : {Changed::yes, Changed::unknown}) {
        if (name_of(changed) == field("changed")) error.changed = changed;
    }
    return error;
}

Value stored_failure(const TaskStep& ended) {
    const std::string state = failure_field(ended.details, "state");
    if (ended.kind == TaskStepKind::subtask && state != "done") {
        return Value::Map{{"type", state == "dead" ? "dead_lettered" : "task_cancelled"},
                          {"message", failure_text(failure_field(ended.details, "why"))}};
    }
    if (ended.kind != TaskStepKind::human || state == "answered" || !ended.value.is_null()) {
        return {};
    }
    return Value::Map{{"type", state}, {"message", "the question ended without an answer"}};
}

}  // namespace starling
