// Tools of a model: messages to and from other agents.
#include "server/common/words.hpp"
#include "server/tools/tools.hpp"
#include <starling/mail.hpp>

#include <chrono>
#include <optional>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::uint32_t messages_shown = 20;

Value::Map message_head(const Mail& mail) {
    Value::Map shown{{"id", mail.id},
                     {"sender", mail.sender},
                     {"age", duration_text(mail.age)},
                     {"state", std::string(name_of(mail.state))}};
    if (!mail.reply_to.empty()) shown["reply_to"] = mail.reply_to;
    if (!mail.failure.empty()) shown["failure"] = mail.failure;
    return shown;
}

Value::Map whole_message(const Mail& mail) {
    Value::Map shown = message_head(mail);
    shown["to"] = mail.to;
    shown["value"] = mail.data;
    return shown;
}

// Refuses a call with bad arguments, or from a model without a name.
bool refuses_mail_call(ToolCall& call) {
    auto error = call.arguments.error();
    if (!error && call.agent.empty()) {
        error = Error{ErrorCode::invalid, "mail_malformed", "you have no agent name",
                      "ask a person to start starling mcp with --as NAME", Changed::no};
    }
    if (error) call.answer.refuse(*error);
    return error.has_value();
}

void send_as_model(ToolCall& call) {
    Fields& in = call.arguments;
    const Letter letter{in.required("to"), in.required_value("value"), in.text("id")};
    if (refuses_mail_call(call)) return;
    call.answer.give(call.node.send(letter, {.agent = call.agent, .trace = call.trace}),
                     [](const Published& sent) {
                         return Value::Map{{"id", sent.id}};
                     });
}

void list_for_model(ToolCall& call) {
    Fields& in = call.arguments;
    MailQuery query{call.agent, true, in.text("after"), messages_shown};
    query.wait = call.seconds("wait_seconds");
    if (refuses_mail_call(call)) return;
    call.answer.give(call.node.ask(calls::list_messages(query)), [](const MailPage& page) {
        Value::List items;
        for (const Mail& each : page.messages) {
            Value::Map item = message_head(each);
            put_cut(item, each.data);
            items.emplace_back(std::move(item));
        }
        Value::Map shown{{"items", std::move(items)}};
        if (page.more) shown["more_after"] = page.last;
        return shown;
    });
}

void show_to_model(ToolCall& call) {
    Fields& in = call.arguments;
    const MailName name{in.required("id"), in.text("to"), in.text("sender")};
    if (const auto error = in.error()) return call.answer.refuse(*error);
    call.answer.give(call.node.ask(calls::find_message(name)), whole_message);
}

void acknowledge_as_model(ToolCall& call) {
    Fields& in = call.arguments;
    const MailName name{in.required("id"), call.agent, in.text("sender")};
    const auto reply = in.has("reply") ? std::make_optional(in.value("reply")) : std::nullopt;
    if (refuses_mail_call(call)) return;
    call.answer.give(call.node.ask(calls::acknowledge_message(name, reply)), message_head);
}

const std::string message_members = "id sender age state reply_to? failure?";
const ToolField message_id_field{"id", "message id", Field::text, Field::required};
const ToolField message_sender_field{"sender", "only if ids collide"};

const std::vector<Tool> mail_tool_table{
    {"mail_send",
     "Sends a message to an agent. It is stored until the agent reads it.",
     Tool::changes,
     send_as_model,
     "id",
     {{"to", "agent name", Field::text, Field::required},
      {"value", "the message", Field::value, Field::required},
      {"id", "idempotency key"}}},
    {"mail_list",
     "Lists your unread messages, including replies. Call mail_ack for each.",
     Tool::reads,
     list_for_model,
     "items:[(value:any bytes?:int " + message_members + ")] more_after?",
     {wait_argument("how long to wait for one", 0),
      {"after", "cursor: more_after of the previous page"}}},
    {"mail_show",
     "Returns a whole message and its state, such as whether one that you sent was read.",
     Tool::reads,
     show_to_model,
     "to value:any " + message_members,
     {message_id_field, {"to", "only if ids collide"}, message_sender_field}},
    {"mail_ack",
     "Marks one of your messages as read, and optionally replies to its sender.",
     Tool::changes,
     acknowledge_as_model,
     message_members,
     {message_id_field, {"reply", "your reply", Field::value}, message_sender_field}},
};

}  // namespace

std::span<const Tool> mail_tools() {
    return mail_tool_table;
}

}  // namespace starling::cli
