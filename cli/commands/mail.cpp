// Messages between agents.
#include "server/documents/mail.hpp"

#include "cli/client/asking.hpp"
#include "cli/client/values.hpp"
#include "cli/commands.hpp"
#include "cli/texts.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/http/message.hpp"

#include <fmt/format.h>

namespace starling::cli {
namespace {

constexpr Option owner_option{"as", "AGENT", "the agent whose mailbox to use"};
constexpr Option sender_option{"from", "AGENT", "the sender, if several messages have this id"};

tl::unexpected<Error> nobody(std::string_view command) {
    return failure(ErrorCode::invalid, "missing_argument", "--as is missing: name the agent",
                   fmt::format("starling help {}", command));
}

Result<Exit> send(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    if (!call.has("as")) return nobody("send");
    auto data = value_of_word(call, call.words[1]);
    if (!data) return tl::unexpected(data.error());
    const auto keep = duration_of(call, "keep");
    if (!keep) return tl::unexpected(keep.error());
    Value::Map body{{"to", call.words[0]},
                    {"data", std::move(*data)},
                    {"agent", call.text("as")},
                    {"id", call.text("id")},
                    {"reply_to", call.text("reply-to")},
                    {"keep_ms", *keep},
                    {"reason", call.text("reason")},
                    {"trace", call.text("trace")},
                    {"timeout_ms", timeout_value(call)}};
    if (call.has("copies")) {
        const auto copies = call.number("copies", 1, 65'535);
        if (!copies) return tl::unexpected(copies.error());
        body["copies"] = static_cast<std::int64_t>(*copies);
    }
    return print(client->post("/v1/mail", Value(std::move(body))), terminal,
                 [](const Value& sent) { return text_at(sent, "id"); });
}

Result<Exit> mail_ls(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    if (!call.has("as")) return nobody("mail ls");
    const auto mail =
        client->get("/v1/mail" + query_of({{"agent", call.text("as")},
                                           {"unread", call.has("unread") ? "true" : ""}}));
    return print(mail, terminal, mailbox_text);
}

Result<Exit> mail_read(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    if (!call.has("as")) return nobody("mail read");
    Value::Map body{{"agent", call.text("as")}, {"sender", call.text("from")}};
    if (call.has("reply")) body["reply"] = call.text("reply");
    return print(client->post("/v1/mail/" + percent_encoded(call.words[0]) + "/read", body),
                 terminal, message_text);
}

Result<Exit> mail_show(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    return print(client->get("/v1/mail/" + percent_encoded(call.words[0]) +
                             query_of({{"agent", call.text("as")}, {"sender", call.text("from")}})),
                 terminal, message_text);
}

const std::vector<Command> mail_table{
    {.name = "send",
     .group = "events",
     .summary = "send a message to an agent's mailbox",
     .usage = "AGENT MESSAGE",
     .options =
         options_and({{"as", "AGENT", "the sending agent"},
                      {"id", "ID", "idempotency key: sending the message again has no effect"},
                      {"reply-to", "ID", "the id of the message that this one replies to"},
                      {"keep", "TIME",
                       "expire the message if it is still unread after TIME, such as 7d", "30d"},
                      {"copies", "K",
                       "wait until K nodes have the message on disk (default 2, if there are two)"},
                      {"reason", "TEXT", "a human-readable reason"},
                      {"trace", "ID", "W3C trace id"}}),
     .examples = {"starling send reviewer 'please look at 42' --as ann"},
     .notes = "Prints the id once two nodes have the message. The message waits for its recipient, "
              "even one that has never connected, and is delivered at least once, in the sender's "
              "order. "
              "Exit code 4: no other node is reachable; the message is stored locally and "
              "replicates when they return.",
     .run = send},
    {.name = "mail ls",
     .group = "events",
     .summary = "list an agent's messages and their states",
     .options = {owner_option, {"unread", "", "only messages that have not been acknowledged"}},
     .examples = {"starling mail ls --as reviewer", "starling mail ls --as reviewer --unread"},
     .notes = "STATE is kept (stored), delivered (a client is processing it), read, answered or "
              "undeliverable (it expired, or its handler gave it up; mail show says why).",
     .run = mail_ls},
    {.name = "mail read",
     .group = "events",
     .summary = "show a message and acknowledge it",
     .usage = "ID",
     .options = {owner_option,
                 sender_option,
                 {"reply", "TEXT", "send this reply together with the acknowledgement"}},
     .examples = {"starling mail read 4k2j9dxw0p --as reviewer"},
     .run = mail_read},
    {.name = "mail show",
     .group = "events",
     .summary = "show a message and its state",
     .usage = "ID",
     .options = {{"as", "AGENT", "the recipient, if several messages have this id"}, sender_option},
     .examples = {"starling mail show 4k2j9dxw0p"},
     .run = mail_show},
};

}  // namespace

std::span<const Command> mail_commands() {
    return mail_table;
}

}  // namespace starling::cli
