// Tools of a model: asking a person.
#include "server/tools/tools.hpp"

#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include <starling/question.hpp>

namespace starling::cli {
namespace {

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
const ToolField question_id_argument{"id", "from human_ask", Field::text, Field::required};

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

std::span<const Tool> human_tools() {
    return human_tool_table;
}

}  // namespace starling::cli
