// Tools of a model: asking agents within a time budget.
#include "server/tools/tools.hpp"

#include "features/asking/calls.hpp"
#include "server/common/words.hpp"
#include "server/routes/requests/read_into.hpp"

#include <utility>

namespace starling::cli {
namespace {

void ask_as_model(ToolCall& call) {
    Fields& in = call.arguments;
    const std::string skill = in.required("skill");
    const Value data = in.value("data");
    AskOptions options{.within = call.seconds("within_seconds"),
                       .require = in.text("require"),
                       .agent = call.agent,
                       .trace = call.trace};
    if (in.has("max_age_seconds")) options.max_age = call.seconds("max_age_seconds");
    if (const auto error = in.error()) return call.answer.refuse(*error);
    call.answer.give_while_connected(
        call.node, calls::ask(skill, data, options), [](const AskResult& result) {
            Value::Map shown{{"value", result.value},
                             {"agent", result.agent},
                             {"source", text_value(name_of(result.source))}};
            put_text(shown, "why", result.reason);
            return shown;
        });
}

Value::Map shown_model_answers(const AskAllResult& result) {
    Value::Map shown{{"partial", result.partial}};
    shown["answers"] = shown_each(result.answers, [](const AgentAnswer& each) {
        return Value::Map{{"agent", each.agent}, {"value", each.value}};
    });
    shown["missing"] = shown_each(result.missing, [](const MissingAnswer& each) {
        return Value::Map{{"agent", each.agent}, {"reason", each.reason}};
    });
    put_text(shown, "why", result.reason);
    if (result.value) shown["value"] = *result.value;
    if (result.merge_error) shown["merge_error"] = result.merge_error->message;
    return shown;
}

void ask_all_as_model(ToolCall& call) {
    Fields& in = call.arguments;
    const std::string skill = in.required("skill");
    const Value data = in.value("data");
    const AskAllOptions options{
        .n = call.number("n"),
        .agents = in.texts("agents"),
        .within = call.seconds("within_seconds"),
        .merge = named_in<AnswerMerge>(in, "merge").value_or(AnswerMerge::none),
        .field = in.text("field"),
        .require = in.text("require"),
        .agent = call.agent,
        .trace = call.trace};
    if (const auto error = in.error()) return call.answer.refuse(*error);
    call.answer.give_while_connected(call.node, calls::ask_all(skill, data, options),
                                     shown_model_answers);
}

const ToolField asked_skill_argument{"skill", "from agent_list", Field::text, Field::required};
const ToolField asked_data_argument{"data", "any JSON: the agent's input", Field::value};
const ToolField asked_require_argument{"require",
                                       "condition on the agent's labels, such as .gpu >= 16"};
const ToolField ask_budget_argument = ranged("within_seconds", "the time budget",
                                             {1, tool_wait_seconds_max}, tool_brief_wait_seconds);

const std::vector<Tool> ask_tool_table{
    {"ask",
     "Asks one agent that has a skill, and returns its answer. Unlike task_offer, it cancels the "
     "work when the time budget ends.",
     Tool::changes,
     ask_as_model,
     "value:any agent source why?",
     {asked_skill_argument, asked_data_argument, ask_budget_argument, asked_require_argument,
      ranged("max_age_seconds", "without a live answer, accept a cached one of this age",
             {0, 30ULL * 86'400})}},
    {"ask_all",
     "Asks several different agents that have a skill, and optionally merges their answers.",
     Tool::changes,
     ask_all_as_model,
     "answers:[(agent value:any)] missing:[(agent reason)] partial:bool why? value?:any "
     "merge_error?",
     {asked_skill_argument,
      asked_data_argument,
      ask_budget_argument,
      asked_require_argument,
      ranged("n", "how many agents to ask; default all", {1, 256}),
      {"agents", "instead of n: the agents to ask", Field::texts},
      one_of("merge", "how to combine the answers into value",
             "{first,majority,median,best,union,weighted}"),
      {"field", "merge this field of each answer; for best, rank by it"}}},
};

}  // namespace

std::span<const Tool> ask_tools() {
    return ask_tool_table;
}

}  // namespace starling::cli
