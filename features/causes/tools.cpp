// The tool with which a model asks why something happened.
#include "server/tools/tools.hpp"

#include "server/common/words.hpp"
#include <starling/cause.hpp>

#include <algorithm>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::size_t story_steps_shown = 40;

Value::Map shown_step(const CauseStep& step) {
    Value::Map shown{{"at", time_text(step.at_us / 1000)}, {"what", step.what}};
    if (!step.agent.empty()) shown["agent"] = step.agent;
    if (!step.reason.empty() && step.reason != step.what) shown["reason"] = step.reason;
    if (!step.detail.empty()) shown["detail"] = step.detail;
    if (step.behind) shown["on_stale_state"] = true;
    return shown;
}

// A long story is cut to the steps that led to the target, and then to the last of those.
Value::Map shown_story(const Explanation& story) {
    Value::List steps;
    for (const CauseStep& step : story.steps) {
        if (step.main || story.steps.size() <= story_steps_shown) {
            steps.emplace_back(shown_step(step));
        }
    }
    const std::size_t excess = steps.size() - std::min(steps.size(), story_steps_shown);
    steps.erase(steps.begin(), steps.begin() + static_cast<std::ptrdiff_t>(excess));
    const auto omitted = static_cast<std::int64_t>(story.steps.size() - steps.size());
    Value::Map shown{{"steps", std::move(steps)}};
    if (omitted > 0) shown["omitted"] = omitted;
    if (story.steps.empty()) shown["why"] = "no steps are known for " + printable(story.thing);
    if (!story.is_complete() || !story.unanswered.empty()) shown["complete"] = false;
    return shown;
}

void tell_why(ToolCall& call) {
    const std::string thing = call.arguments.required("thing");
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.answer.give(call.node.ask(calls::why({.thing = thing})), shown_story);
}

const std::vector<Tool> cause_tool_table{
    {"why",
     "Lists the steps that led to something, causes first: which agent did what, and why.",
     Tool::reads,
     tell_why,
     "steps:[(at what agent? reason? detail? on_stale_state?:bool)] omitted?:int why? "
     "complete?:bool",
     {{"thing", "a key, or the id of a task, event or message", Field::text, Field::required}}},
};

}  // namespace

std::span<const Tool> cause_tools() {
    return cause_tool_table;
}

}  // namespace starling::cli
