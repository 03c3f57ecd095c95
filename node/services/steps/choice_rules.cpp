#include "node/services/steps/choice_rules.hpp"

#include "base/characters.hpp"
#include "node/services/steps/run_steps.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t escaped_per_entry = 128;

std::string end_of_traceback(const std::string& text) {
    return std::string(text_end(text, limits::traceback_bytes));
}

}  // namespace

std::optional<Error> fault_in_choice(const TaskChoice& choice) {
    if (choice.name.empty() ||
        std::max(choice.name.size(), choice.inside.size()) > limits::name_bytes) {
        return step_malformed("the name of a step has 1 to 256 bytes");
    }
    if (choice.number == UINT32_MAX) return step_malformed("the number of a choice is too high");
    if (choice.value.is_null() || value_bytes(choice.value).size() <= limits::choice_value_bytes)
        return std::nullopt;
    return step_malformed("the value of a choice has at most 16 KiB");
}

bool is_urgent(const TaskChoice& choice) {
    // Only such a call shows that an open wait has lost a race to the handler's own timer or I/O.
    if (choice.how == ChoiceKind::began) return !choice.value["unprompted"].is_null();
    return choice.how != ChoiceKind::got || choice.concurrent;
}

// The note takes the number before the failure, so that it uses none of the client's.
std::optional<Error> choose_after_writes(RunSteps& run, const TaskChoice& failure) {
    if (failure.number > 0) {
        const TaskChoice note{.number = failure.number - 1,
                              .how = ChoiceKind::began,
                              .name = failure.name,
                              .value = Value("starling/wrote")};
        if (auto fault = run.choose(note)) return fault;
    }
    return run.choose(failure);
}

std::vector<auction::LoggedChoices> report_of_failure(const CallHistory& history,
                                                      const FailureTrace& trace) {
    FailureTrace kept{{}, auction::cut_text(trace.step), end_of_traceback(trace.traceback)};
    std::vector<auction::LoggedChoices> parts(1);
    for (const std::string& name : trace.escaped) {
        if (kept.escaped.size() < escaped_per_entry) {
            kept.escaped.push_back(auction::cut_text(name));
        } else if (history.is_retried_by_attempt(name)) {
            parts.push_back({.struck = {name}});
        }
    }
    const bool strikes = !history.retried_after(trace.escaped).empty();
    if (!strikes && is_same_field(kept, history.last_failure())) return {};
    parts.front().failure = std::move(kept);
    return parts;
}

}  // namespace starling::node
