#include "server/common/json.hpp"
#include "server/documents/documents.hpp"
#include "server/documents/mail.hpp"
#include "server/routes/fields.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/mailbox.hpp"
#include "server/routes/read_into.hpp"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::string_view mail_path = "/v1/mail/";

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
               {.field = "root_signature", .is_elsewhere = true}});
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.send(letter, options), exchange,
                [to = letter.to, sender = options.agent](const Published& sent) {
                    return Value::Map{{"id", sent.id},
                                      {"sender", sender},
                                      {"to", to},
                                      {"state", text_value(name_of(MailState::kept))}};
                });
}

bool is_unread(const Mail& mail) {
    return mail.state == MailState::kept || mail.state == MailState::delivered;
}

// A listing that waits for the first message, if there is none.
class MailWait : public std::enable_shared_from_this<MailWait> {
public:
    MailWait(Node& node, const Exchange& exchange, std::string agent, bool unread)
        : node_(node), exchange_(exchange), agent_(std::move(agent)), unread_(unread) {
        next_.type = mail_type(agent_);
    }

    // First where the log ends: what comes while the mailbox is read is not missed.
    void begin(std::chrono::milliseconds wait) {
        node_.events(next_).then([self = shared_from_this(), wait](const Result<EventPage>& page) {
            if (!page) return self->exchange_.fail(page.error());
            self->next_.after = page->last;
            self->next_.wait = wait;
            self->read();
        });
    }

private:
    void read() {
        read_mailbox(node_, agent_, [self = shared_from_this()](Result<std::vector<Mail>> mail) {
            if (!mail) return self->exchange_.fail(mail.error());
            self->show(std::move(*mail));
        });
    }

    void show(std::vector<Mail> mail) {
        if (unread_) std::erase_if(mail, [](const Mail& each) { return !is_unread(each); });
        if (!mail.empty() || next_.wait <= std::chrono::nanoseconds{}) {
            Value::List items;
            for (const Mail& each : mail) items.emplace_back(document_of(each));
            return exchange_.reply(Value::Map{{"items", std::move(items)}});
        }
        node_.events(next_).then([self = shared_from_this()](const Result<EventPage>& page) {
            if (!self->exchange_.is_open()) return;
            if (!page) return self->exchange_.fail(page.error());
            self->next_.wait = {};
            self->read();
        });
    }

    Node& node_;
    const Exchange exchange_;
    const std::string agent_;
    const bool unread_;
    EventQuery next_;
};

void list_mail(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string agent = in.required("agent");
    const bool unread = in.flag("unread");
    const auto wait = in.duration("wait_ms", {});
    if (const auto error = in.error()) return exchange.fail(*error);
    std::make_shared<MailWait>(node, exchange, agent, unread)->begin(wait);
}

Error no_message(const std::string& id) {
    return {ErrorCode::not_found, "message_missing", "there is no message " + id,
            "starling mail ls --as AGENT", Changed::no};
}

void show_message(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string agent = in.text("agent");
    if (const auto error = in.error()) return exchange.fail(*error);
    const std::string id = path_rest(request, mail_path);
    find_message(node, id, agent, [exchange, id](const Result<std::vector<Mail>>& mail) {
        if (!mail) return exchange.fail(mail.error());
        if (mail->empty()) return exchange.fail(no_message(id));
        exchange.reply(Value(document_of(mail->front())));
    });
}

// Marks a message as read, also when a program has it in hand.
void finish_message(Node& node, Mail mail, const std::string& agent, const Exchange& exchange) {
    const GroupOptions box = mailbox(agent);
    node.finish_event(box.group, box.type, mail.place)
        .then([&node, mail, agent, exchange](const Result<GroupChanged>& finished) mutable {
            if (!finished) return exchange.fail(finished.error());
            mail.state = std::max(mail.state, MailState::read);
            const Value::Map document = document_of(mail);
            if (finished->events == 0) return exchange.reply(Value(document));
            Publication receipt{.type = receipt_type(agent), .data = "read"};
            receipt.subject = mail.sender;
            receipt.attributes = Value::Map{{"causationid", mail.id}};
            WriteOptions options;
            options.agent = agent;
            node.publish(receipt, options).then([exchange, document](const Result<Published>&) {
                exchange.reply(Value(document));
            });
        });
}

void read_message(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string agent = in.required("agent");
    if (const auto error = in.error()) return exchange.fail(*error);
    const std::string id = path_rest(request, mail_path, "/read");
    find_message(node, id, agent,
                 [&node, exchange, id, agent](const Result<std::vector<Mail>>& mail) {
                     if (!mail) return exchange.fail(mail.error());
                     if (mail->empty()) return exchange.fail(no_message(id));
                     finish_message(node, mail->front(), agent, exchange);
                 });
}

// One message after the other, for as long as the client listens.
void serve_mail(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string agent = in.required("agent");
    if (const auto error = in.error()) return exchange.fail(*error);
    const auto kept = std::make_shared<std::optional<Watch>>();
    auto watch = node.serve_group(mailbox(agent), [exchange](const Result<GroupWork>& work) {
        if (!work) return exchange.end_stream(work.error());
        if (work->id.empty()) return exchange.push("member", "{}");
        Value::Map document = document_of(mail_of(work->events.front()));
        document["state"] = text_value(name_of(MailState::delivered));
        document["work"] = work->id;
        document["attempt"] = number_value(work->attempt);
        exchange.push("mail", json_text(document));
    });
    if (!watch) return exchange.fail(watch.error());
    *kept = std::move(*watch);
    exchange.begin_stream([kept] { kept->reset(); });
}

// Events whose `causationid` is the message, whose subject is its sender, and whose data says what
// became of it.
void push_receipts(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    EventQuery query;
    query.type = receipt_type(in.required("agent"));
    query.after = in.text("after");
    if (const auto error = in.error()) return exchange.fail(*error);
    push_events(node, query, exchange);
}

void finish_mail(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    WorkReport report{.id = in.required("work"), .agreed = true};
    if (in.has("reply")) report.output = in.value("reply");
    if (in.has("again_ms")) {
        if (report.output) in.fault("reply has no effect with again_ms");
        report.end = WorkEnd::retry;
        report.after = in.duration("again_ms", {});
    }
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.report(report), exchange, shown_document);
}

const std::vector<Route> mail_route_table{
    {"POST",
     "/v1/mail",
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
       "respond once this many nodes have it on disk; at least 2 if the mesh has that many",
       Field::number},
      {"timeout_ms", "how long to wait for the replicas", Field::duration}},
     Answer::late},
    {"GET",
     "/v1/mail",
     "lists an agent's messages and their states, oldest first",
     list_mail,
     {{"agent", "the recipient", Field::text, Field::required},
      {"unread", "only messages that have not been acknowledged", Field::flag},
      {"wait_ms", "how long to wait for the first item if there is none", Field::duration}},
     Answer::late},
    {"GET",
     "/v1/mail/receipts",
     "streams state changes of an agent's messages as events",
     push_receipts,
     {{"agent", "the recipient", Field::text, Field::required},
      {"after", "only events after this offset (`place`)"}},
     Answer::events},
    {"GET",
     "/v1/mail/{id}",
     "returns a message and its state",
     show_message,
     {{"agent", "the recipient, if several messages have this id"}},
     Answer::late},
    {"POST",
     "/v1/mail/{id}/read",
     "marks a message as read",
     read_message,
     {{"agent", "the recipient", Field::text, Field::required}},
     Answer::late},
    {"GET",
     "/v1/inbox",
     "delivers an agent's messages to its client, one at a time",
     serve_mail,
     {{"agent", "the receiving agent", Field::text, Field::required}},
     Answer::events},
    {"POST",
     "/v1/inbox/done",
     "acknowledges a message, so that the next one is delivered",
     finish_mail,
     {{"work", "the `work` value that was delivered with the message", Field::text,
       Field::required},
      {"reply", "a reply to the sender", Field::value},
      {"again_ms", "redeliver the message after this delay instead of acknowledging it",
       Field::duration}},
     Answer::late},
};

}  // namespace

std::span<const Route> mail_routes() {
    return mail_route_table;
}

}  // namespace starling::cli
