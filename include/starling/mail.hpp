// Messages between agents. A message waits for its recipient, even one that has never connected.
//
//   node.ask(calls::send({.to = "reviewer", .data = "please look at 42"}, {.agent = "ann"}));
//   node.follow(calls::receive_messages("reviewer"), [&](Result<MailDelivery> delivery) { .. });
//   node.ask(calls::acknowledge_delivery(delivery->work, "approved"));       with a reply
//
// Delivery is at least once, in order per sender. The acknowledgement, the receipt and the reply
// are one commit. A message is an event of the type starling/mail/TO, and a mailbox is a consumer
// group.
//
// Values, not thread safe; const ones are.
#pragma once

#include <starling/event.hpp>
#include <starling/export.hpp>
#include <starling/group.hpp>
#include <starling/request.hpp>
#include <starling/state.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

struct Letter {
    std::string to;  // an agent, at most 200 bytes
    Value data{};    // a text, or any other value of at most 16 MiB
    // Sending it again within an hour has no second effect.  Empty: the node gives it one.
    std::string id{};
    std::string reply_to{};  // the id of a message that this one answers

    // Then it is undeliverable, unless it was read.
    std::chrono::nanoseconds keep = std::chrono::hours(24 * 30);
};

enum class MailState : std::uint8_t {
    kept,           // it waits for its agent
    delivered,      // a program of the agent has it
    read,           // and has done with it
    answered,       // with a reply
    undeliverable,  // it expired unread, or its recipient gave it up
};

struct STARLING_EXPORT Mail {
    std::string id;
    std::string sender;
    std::string to;
    Value data;
    std::string reply_to;
    std::uint64_t sent_ms = 0;  // by the writer's clock: milliseconds since 1970
    std::chrono::nanoseconds age{};
    std::chrono::nanoseconds keep{};
    std::string trace;
    std::string place;  // in this node's log of events
    MailState state{};
    std::string failure{};      // why its recipient gave it up; otherwise empty
    std::string traceparent{};  // the step that sent it: the cause of a reaction (trace.hpp)
};

// Selects a message. Ids are unique per sender only: if several messages match, the oldest unread
// one is selected, or else the newest.
struct MailName {
    std::string id;
    std::string to{};      // empty: any recipient
    std::string sender{};  // empty: any sender. It needs `to`.
};

struct MailQuery {
    std::string agent;                // the recipient
    bool unread = false;              // only messages that are kept or delivered
    std::string after{};              // MailPage::last of the previous page
    std::uint32_t max = 256;          // at most 1,000; a page also ends at 160 KiB
    std::chrono::nanoseconds wait{};  // for the first message, if there is none: at most a minute
};

struct STARLING_EXPORT MailPage {
    std::vector<Mail> messages;  // oldest first, by the senders' clocks
    std::string last;            // the cursor; opaque
    bool more = false;
};

struct STARLING_EXPORT MailDelivery {
    std::string work;  // opaque; empty in the first item, which says that the reader has joined
    Mail message;
    std::uint32_t attempt = 1;
    std::uint32_t failures = 0;  // earlier attempts that count against max_attempts
    std::string traceparent{};   // the cause of the handler's calls (trace.hpp)
};

// How the node treats the failures that one reader reports.
struct MailOptions {
    // A message is undeliverable after this many failed attempts; zero: only when it expires.
    std::uint32_t max_attempts = 0;

    // The delay after the first failed attempt. It doubles with each further one, up to a minute.
    std::chrono::nanoseconds backoff = std::chrono::seconds(5);

    // A unique name of at most 200 bytes. If a reader with a name disconnects during a delivery,
    // that uses an attempt, unless it has first reported WorkEnd::released with its name as the
    // work. Node::on_mail does both by itself.
    std::string reader{};
};

// The outcome of a delivery. WorkEnd::reject makes the message undeliverable at once.
struct MailReport {
    WorkEnd end{};
    std::optional<Value> reply{};      // done
    std::string reason{};              // reject and failed: 128 bytes of it become Mail::failure
    std::chrono::nanoseconds after{};  // retry: the delay
};

// Says that a message was delivered, read, answered or given up.
struct MailReceipt {
    std::string id;
    std::string sender;
    std::string to;
    MailState state{};
    std::string failure{};  // as in Mail
};

[[nodiscard]] STARLING_EXPORT std::string_view name_of(MailState state);

// The types of the events that are messages to an agent, and that say what became of them.
[[nodiscard]] STARLING_EXPORT std::string mail_type(std::string_view agent);
[[nodiscard]] STARLING_EXPORT std::string receipt_type(std::string_view agent);

// For Node::serve_group(): one message at a time, for as long as the program wants to think.
[[nodiscard]] STARLING_EXPORT GroupOptions mailbox(std::string_view agent);

// A message as its event tells it: kept, or undeliverable.
[[nodiscard]] STARLING_EXPORT Mail mail_of(const CloudEvent& event);

// The query for the receipts of one sender's messages, to one recipient or to all. An empty sender
// stands for all senders.
[[nodiscard]] STARLING_EXPORT EventQuery receipts_for(std::string_view sender,
                                                      std::string_view to = {});
[[nodiscard]] STARLING_EXPORT std::optional<MailReceipt> receipt_of(const CloudEvent& event);

// Has each message of one agent say what the receipts say, which may be of others, too.
STARLING_EXPORT void apply_receipts(std::vector<Mail>& mail,
                                    const std::vector<CloudEvent>& receipts);

namespace calls {

// Sends a message from options.agent, and is answered once two nodes have it. Errors:
// mail_malformed, id_differs, copies_missing (this node has stored it and replicates it later).
[[nodiscard]] STARLING_EXPORT Request<Published> send(const Letter& letter,
                                                      const WriteOptions& options);

// Returns a message and its state, as this node knows it. Error: message_missing.
[[nodiscard]] STARLING_EXPORT Request<Mail> find_message(const MailName& name);

// Lists a mailbox without acknowledging anything.
[[nodiscard]] STARLING_EXPORT Request<MailPage> list_messages(const MailQuery& query);

// Delivers an agent's messages one at a time: the next one follows report_delivery(), or one of its
// two short forms. Several readers of one mailbox share its senders.
[[nodiscard]] STARLING_EXPORT Stream<MailDelivery> receive_messages(
    const std::string& agent, const MailOptions& options = {});

// Ends a delivery. A report that ends the message waits for a quorum, as acknowledge_delivery()
// does. Any other has `counts` false if the node no longer has the delivery. After an error with
// Changed::no the delivery is still in flight. Error: mail_malformed.
[[nodiscard]] STARLING_EXPORT Request<WorkReported> report_delivery(const std::string& work,
                                                                    const MailReport& report);

// Waits until a quorum has the acknowledgement. It also works after the stream has ended or the
// node has restarted. If the message was acknowledged before, only that first reply is sent.
// `counts` is false if this node does not have the message. Error: value_too_long (a reply over
// 32 KiB).
[[nodiscard]] STARLING_EXPORT Request<WorkReported> acknowledge_delivery(
    const std::string& work, const std::optional<Value>& reply = {});

// Returns a message to its mailbox for this time. Later messages of its sender wait for it.
[[nodiscard]] STARLING_EXPORT Request<WorkReported> redeliver(const std::string& work,
                                                              std::chrono::nanoseconds after);

// Acknowledges a message whether or not it was delivered; `name.to` is required. Errors:
// message_missing, no_quorum, conflict (a reply to a message that is already acknowledged).
[[nodiscard]] STARLING_EXPORT Request<Mail> acknowledge_message(
    const MailName& name, const std::optional<Value>& reply = {});

}  // namespace calls
}  // namespace starling
