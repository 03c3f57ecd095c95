#include "node/calls/mail.hpp"
#include "server/common/json.hpp"
#include "server/documents/documents.hpp"
#include "server/documents/mail.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include "server/routes/requests/read_into.hpp"
#include <starling/mail.hpp>

#include <chrono>
#include <memory>
#include <optional>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::string_view mail_path = "/v1/mail/";
constexpr std::uint64_t mail_page_max = 1000;

void send_mail(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    Letter letter;
    letter.to = in.required("to");
    letter.data = in.value("data");
    letter.id = in.text("id");
    letter.reply_to = in.text("reply_to");
    letter.keep =
        in.duration("keep_ms", std::chrono::duration_cast<std::chrono::milliseconds>(letter.keep));
    WriteOptions options;
    read_into(in, options,
              {{.field = "agent", .is_required = true},
               {.field = "copies", .min = 1, .max = 65'535},
               {.field = "within", .called = "timeout_ms"},
               {.field = "id", .is_elsewhere = true},
               {.field = "waited", .is_elsewhere = true},
               {.field = "local", .is_elsewhere = true},
               {.field = "root_signature", .is_elsewhere = true},
               {.field = "seen_by", .is_elsewhere = true},
               {.field = "seen_within", .is_elsewhere = true}});
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.send(letter, options), exchange,
                [to = letter.to, sender = options.agent](const Published& sent) {
                    return Value::Map{{"id", sent.id},
                                      {"sender", sender},
                                      {"to", to},
                                      {"state", text_value(name_of(MailState::kept))}};
                });
}

// `whole`: the response joins all pages.
void reply_with_mail(Node& node, MailQuery query, bool whole, Value::List items,
                     const Exchange& exchange) {
    node.ask(calls::list_messages(query))
        .then([&node, query, whole, items = std::move(items),
               exchange](const Result<MailPage>& page) mutable {
            if (!page) return exchange.fail(page.error());
            for (const Mail& each : page->messages) items.emplace_back(document_of(each));
            if (whole && page->more && exchange.is_open()) {
                query.after = page->last;
                query.wait = {};
                return reply_with_mail(node, query, whole, std::move(items), exchange);
            }
            exchange.reply(Value(Value::Map{
                {"items", std::move(items)}, {"last", page->last}, {"more", page->more}}));
        });
}

void list_mail(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    MailQuery query{in.required("agent"), in.flag("unread"), in.text("after")};
    query.max = static_cast<std::uint32_t>(in.number("max", mail_page_max, {1, mail_page_max}));
    query.wait = in.duration("wait_ms", {});
    if (const auto error = in.error()) return exchange.fail(*error);
    reply_with_mail(node, query, !in.has("max"), {}, exchange);
}

Value::Map shown_message(const Mail& mail) {
    return document_of(mail);
}

std::optional<Value> reply_in(Fields& in) {
    return in.has("reply") ? std::make_optional(in.value("reply")) : std::nullopt;
}

void show_message(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const MailName name{path_rest(request, mail_path), in.text("agent"), in.text("sender")};
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::find_message(name)), exchange, shown_message);
}

void read_message(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const MailName name{path_rest(request, mail_path, "/read"), in.required("agent"),
                        in.text("sender")};
    const auto reply = reply_in(in);
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::acknowledge_message(name, reply)), exchange, shown_message);
}

void serve_mail(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string agent = in.required("agent");
    MailOptions options;
    read_into(in, options);
    if (const auto error = in.error()) return exchange.fail(*error);
    const auto kept = std::make_shared<std::optional<Watch>>();
    auto watch = node.follow(calls::receive_messages(agent, options),
                             [exchange](const Result<MailDelivery>& next) {
                                 if (!next) return exchange.end_stream(next.error());
                                 if (next->work.empty()) return exchange.push("member", "{}");
                                 Value::Map document = document_of(next->message);
                                 document["work"] = next->work;
                                 document["traceparent"] = next->traceparent;
                                 document["attempt"] = number_value(next->attempt);
                                 document["failures"] = number_value(next->failures);
                                 exchange.push("mail", json_text(document));
                             });
    if (!watch) return exchange.fail(watch.error());
    *kept = std::move(*watch);
    exchange.begin_stream([kept] { kept->reset(); }, StreamUse::working);
}

// A receipt's `causationid` is the message's id, its subject the sender, and its data the state.
void push_receipts(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string sender = in.text("sender");
    const std::string to = in.text("agent");
    if (sender.empty() && to.empty()) in.fault("the field agent or sender is missing");
    EventQuery query = receipts_for(sender, to);
    query.after = in.text("after");
    if (const auto error = in.error()) return exchange.fail(*error);
    push_events(node, query, request, exchange);
}

void finish_mail(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string work = in.required("work");
    MailReport report{.end = in.has("again_ms") ? WorkEnd::retry : WorkEnd::done};
    read_into(in, report, {{.field = "after", .called = "again_ms"}});
    if (in.has("again_ms") && report.end != WorkEnd::retry) {
        in.fault("again_ms", "again_ms has no effect unless end is retry");
    }
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::report_delivery(work, report)), exchange, shown_document);
}

const std::vector<Route> mail_route_table{
    {"POST",
     "/v1/mail",
     needs(scope::work),
     "Sent",
     "sends a message to an agent's mailbox",
     send_mail,
     {{"to", "the recipient", Field::text, Field::required},
      {"data", "a string, or any JSON value", Field::value},
      {"agent", "the sending agent", Field::text, Field::required},
      {"id", "idempotency key: sending the message again has no effect"},
      {"reply_to", "the id of the message that this one replies to"},
      {"keep_ms", "expire the message if it is still unread after this time (default 30 days)",
       Field::duration},
      {"reason", "a human-readable reason"},
      {"trace", "W3C trace id or traceparent"},
      {"copies",
       "respond once this many nodes have it on disk; by default 2 if the mesh has that many",
       Field::number},
      {"timeout_ms", "how long to wait for the replicas", Field::duration}},
     Answer::late},
    {"GET",
     "/v1/mail",
     needs(scope::work),
     "MessagePage",
     "lists an agent's messages and their states, oldest first",
     list_mail,
     {{"agent", "the recipient", Field::text, Field::required},
      {"unread", "only messages that have not been acknowledged", Field::flag},
      {"max", "return one page of at most this many messages, 1 to 1000", Field::number},
      {"after", "cursor: `last` of the previous page"},
      {"wait_ms", "how long to wait for the first item if there is none; at most a minute",
       Field::duration}},
     Answer::late},
    {"GET",
     "/v1/mail/receipts",
     needs(scope::work),
     "EventStream",
     "streams the state changes of messages from a sender or to a recipient, as events",
     push_receipts,
     {{"agent", "only messages to this recipient"},
      {"sender", "only messages from this sender"},
      {"after", "only events after this offset (`place`)"}},
     Answer::events},
    {"GET",
     "/v1/mail/{id}",
     needs(scope::work),
     "Message",
     "returns a message and its state",
     show_message,
     {{"agent", "the recipient, if several messages have this id"},
      {"sender", "with `agent`: the sender, if several messages have this id"}},
     Answer::late},
    {"POST",
     "/v1/mail/{id}/read",
     needs(scope::work),
     "Message",
     "acknowledges a message, so that it is not delivered",
     read_message,
     {{"agent", "the recipient", Field::text, Field::required},
      {"sender", "the sender, if several messages have this id"},
      {"reply", "a reply to the sender", Field::value}},
     Answer::late},
    {"GET",
     "/v1/inbox",
     needs(scope::work),
     "InboxStream",
     "delivers an agent's messages to its client, one at a time",
     serve_mail,
     {{"agent", "the receiving agent", Field::text, Field::required},
      {"max_attempts", "a message is undeliverable after this many failures (default 0: no limit)",
       Field::number},
      {"backoff_ms", "the delay after the first failure; it doubles (default 5 s)",
       Field::duration},
      {"reader", "a unique name; then a disconnect during a delivery uses an attempt"}},
     Answer::events},
    {"POST",
     "/v1/inbox/done",
     needs(scope::work),
     "Report `counts` is false if the node knows neither the delivery nor its message.",
     "reports the outcome of a delivery, so that the next message is delivered",
     finish_mail,
     {{"work", "the delivery's `work` value; or with end released, the name of a reader that stops",
       Field::text, Field::required},
      {"end", "done (default), retry, failed (uses an attempt), reject or released"},
      {"reply", "with done: a reply to the sender", Field::value},
      {"reason", "with failed or reject: the sender sees it if the message becomes undeliverable"},
      {"again_ms", "redeliver the message after this delay; implies retry", Field::duration}},
     Answer::late},
};

}  // namespace

std::span<const Route> mail_routes() {
    return mail_route_table;
}

}  // namespace starling::cli
