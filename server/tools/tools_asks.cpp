// Tools of a model: asking agents within a time budget, and asking a person.
#include "features/asking/calls.hpp"
#include "server/common/words.hpp"
#include "server/routes/requests/read_into.hpp"
#include "server/tools/tools.hpp"
#include <starling/question.hpp>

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

Value::Map shown_model_question(const HumanQuestion& question) {
    Value::Map shown{{"id", question.id},
                     {"question", question.text},
                     {"state", text_value(name_of(question.state))}};
    if (!question.answer.is_null()) shown["answer"] = question.answer;
    put_text(shown, "task", question.task());
    put_text(shown, "by", question.by);
    put_text(shown, "reason", question.reason);
    if (question.state == QuestionState::open) {
        shown["expires_at"] = time_text(question.until_ms);
        shown["next"] = "a person may need hours: do other work, and check with human_show";
    }
    return shown;
}

void ask_human_as_model(ToolCall& call) {
    Fields& in = call.arguments;
    const QuestionRequest request{.id = in.text("id"),
                                  .text = in.required("question"),
                                  .options = in.texts("options"),
                                  .default_answer = in.value("default"),
                                  .within = call.seconds("within_seconds"),
                                  .to = in.text("to"),
                                  .agent = call.agent,
                                  .evidence = {.details = in.value("details")}};
    if (const auto error = in.error()) return call.answer.refuse(*error);
    call.answer.give(call.node.ask(calls::ask_human(request)), shown_model_question);
}

void show_model_question(ToolCall& call) {
    const std::string id = call.arguments.required("id");
    const auto wait = call.seconds("wait_seconds");
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    const auto show = [&node = call.node, answer = call.answer, id] {
        if (!answer.exchange().is_open()) return;
        answer.give(node.ask(calls::find_question(id)), shown_model_question);
    };
    if (wait.count() == 0) return show();
    call.answer.keep(call.node.follow(calls::wait_for_answer(id),
                                      [answer = call.answer](const Result<HumanQuestion>& ended) {
                                          if (!ended) return answer.refuse(ended.error());
                                          answer.give(shown_model_question(*ended));
                                      }));
    call.answer.exchange().later(wait, show);
}

void withdraw_model_question(ToolCall& call) {
    const std::string id = call.arguments.required("id");
    const std::string reason = call.arguments.text("reason");
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.answer.give(call.node.ask(calls::withdraw_question(id, call.agent, reason)),
                     shown_model_question);
}

constexpr const char* model_question_members =
    "id question state answer?:any task? by? reason? expires_at? next?";
const ToolField asked_skill_argument{"skill", "from agent_list", Field::text, Field::required};
const ToolField asked_data_argument{"data", "any JSON: the agent's input", Field::value};
const ToolField asked_require_argument{"require",
                                       "condition on the agent's labels, such as .gpu >= 16"};
const ToolField ask_budget_argument = ranged("within_seconds", "the time budget",
                                             {1, tool_wait_seconds_max}, tool_brief_wait_seconds);
const ToolField question_id_argument{"id", "from human_ask", Field::text, Field::required};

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

const std::vector<Tool> human_tool_table{
    {"human_ask",
     "Puts a question into the inbox of the people who supervise the agents, and returns its id "
     "at once. human_show returns the answer.",
     Tool::changes,
     ask_human_as_model,
     model_question_members,
     {{"question", "up to 4096 bytes", Field::text, Field::required},
      {"options", "the possible answers; omit to allow any", Field::texts},
      {"default", "the answer that applies if the question expires", Field::value},
      ranged("within_seconds", "how long people have to answer", {1, 366ULL * 86'400}, 86'400),
      {"to", "the only person who may answer"},
      {"details", "any JSON that helps the person decide", Field::value},
      {"id", "idempotency key"}}},
    {"human_show",
     "Returns the state of a question from human_ask, and the answer if there is one.",
     Tool::reads,
     show_model_question,
     model_question_members,
     {question_id_argument, wait_argument("how long to wait for the answer", 0)}},
    {"human_withdraw",
     "Withdraws a question that no longer needs an answer.",
     Tool::changes,
     withdraw_model_question,
     model_question_members,
     {question_id_argument, {"reason", "shown to people"}}},
};

}  // namespace

std::span<const Tool> ask_tools() {
    return ask_tool_table;
}

std::span<const Tool> human_tools() {
    return human_tool_table;
}

}  // namespace starling::cli
