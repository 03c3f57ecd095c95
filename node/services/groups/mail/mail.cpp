#include "node/services/groups/mail/mail.hpp"

#include "base/bytes.hpp"
#include "base/hash.hpp"
#include "base/value_codec.hpp"
#include "node/kit/reserved.hpp"
#include "node/services/events/event_values.hpp"
#include "node/services/groups/delivery/group_retries.hpp"
#include <starling/mail.hpp>

#include <algorithm>
#include <map>
#include <string>
#include <utility>

namespace starling {
namespace {

constexpr std::string_view mail_groups = "mail:";
constexpr std::string_view keep_field = "keepms";
constexpr std::string_view reply_field = "replyto";
constexpr std::string_view message_field = "causationid";
constexpr std::string_view failure_field = "failure";
constexpr std::string_view chain_field = "replies";
constexpr std::int64_t chain_max = 100;

// As a part of a type and of a group's name: no slash, no star.
std::string part_of_name(std::string_view agent) {
    std::string part;
    for (const char each : agent) {
        if (each == '%')
            part += "%25";
        else if (each == '/')
            part += "%2F";
        else if (each == '*')
            part += "%2A";
        else
            part += each;
    }
    return part;
}

std::string agent_in(std::string_view type, std::string_view prefix) {
    return percent_decoded(type.substr(std::min(type.size(), prefix.size())));
}

std::string text_in(const Value& map, std::string_view name) {
    const auto* text = map[name].as<std::string>();
    return text == nullptr ? std::string() : *text;
}

std::chrono::nanoseconds keep_in(const Value& map) {
    const auto* ms = map[keep_field].as<std::int64_t>();
    return ms == nullptr ? Letter().keep : std::chrono::milliseconds(*ms);
}

}  // namespace

std::string_view name_of(MailState state) {
    switch (state) {
        case MailState::kept:
            return "kept";
        case MailState::delivered:
            return "delivered";
        case MailState::read:
            return "read";
        case MailState::answered:
            return "answered";
        case MailState::undeliverable:
            return "undeliverable";
    }
    return "kept";
}

std::string mail_type(std::string_view agent) {
    return std::string(node::mail_types) + part_of_name(agent);
}

std::string receipt_type(std::string_view agent) {
    return std::string(node::receipt_types) + part_of_name(agent);
}

GroupOptions mailbox(std::string_view agent) {
    GroupOptions options;
    options.group = std::string(mail_groups) + part_of_name(agent);
    options.type = mail_type(agent);
    options.agent = agent;
    options.slots = 1;
    options.since_ms = 0;
    options.limit = std::chrono::hours(24 * 365);
    return options;
}

Mail mail_of(const CloudEvent& event) {
    Mail mail;
    mail.id = event.id;
    mail.sender = event.subject;
    mail.to = agent_in(event.type, node::mail_types);
    mail.data = event.data;
    mail.reply_to = text_in(event.attributes, reply_field);
    mail.sent_ms = event.published_ms;
    mail.age = event.age;
    mail.keep = keep_in(event.attributes);
    mail.trace = event.trace;
    mail.traceparent = event.traceparent;
    mail.place = event.place;
    if (mail.age > mail.keep) mail.state = MailState::undeliverable;
    return mail;
}

EventQuery receipts_for(std::string_view sender, std::string_view to) {
    EventQuery query;
    query.type = to.empty() ? receipt_type("") + "*" : receipt_type(to);
    query.subject = sender;
    return query;
}

std::optional<MailReceipt> receipt_of(const CloudEvent& event) {
    const auto* said = event.data.as<std::string>();
    if (said == nullptr) return std::nullopt;
    for (const MailState state :
         {MailState::delivered, MailState::read, MailState::answered, MailState::undeliverable}) {
        if (name_of(state) != *said) continue;
        return MailReceipt{text_in(event.attributes, message_field), event.subject,
                           agent_in(event.type, node::receipt_types), state,
                           text_in(event.attributes, failure_field)};
    }
    return std::nullopt;
}

void apply_receipts(std::vector<Mail>& mail, const std::vector<CloudEvent>& receipts) {
    std::map<std::pair<std::string, std::string>, MailReceipt> states;  // by sender and id
    for (const CloudEvent& event : receipts) {
        const auto receipt = receipt_of(event);
        if (!receipt) continue;
        MailReceipt& known = states[{receipt->sender, receipt->id}];
        if (receipt->state > known.state) known = *receipt;
    }
    for (Mail& each : mail) {
        const auto known = states.find({each.sender, each.id});
        if (known == states.end()) continue;
        const bool is_late =
            each.state == MailState::undeliverable && known->second.state == MailState::delivered;
        if (!is_late) each.state = known->second.state;
        each.failure = known->second.failure;
    }
}

}  // namespace starling

namespace starling::node {
namespace {

std::int64_t replies_in(const CloudEvent& message) {
    const auto* count = message.attributes[chain_field].as<std::int64_t>();
    return count == nullptr ? 0 : std::clamp<std::int64_t>(*count, 0, chain_max + 1);
}

GroupOutput mail_output(std::string type, Value::Map contents, const CloudEvent& message,
                        const GroupOptions& options, WallTime now) {
    contents[std::string(message_field)] = message.id;
    return {std::move(type), value_bytes(Value(std::move(contents))), options.agent, message.trace,
            wall_ms(now)};
}

}  // namespace

std::string mail_group(std::string_view type) {
    return std::string(mail_groups) + std::string(type.substr(mail_types.size()));
}

std::string gap_type(std::string_view group) {
    return std::string(gap_types) + std::string(group);
}

bool is_for_group(std::string_view group, std::string_view handled, std::string_view type) {
    if (type.starts_with(gap_types)) return type.substr(gap_types.size()) == group;
    return fits(handled, type);
}

Result<void> check_own_type(std::string_view type, const Value& contents, std::string_view agent) {
    if (!type.starts_with(reserved_prefix)) return {};
    const bool is_of_node = type.starts_with(gap_types) || type.starts_with(stuck_types) ||
                            type.starts_with(diverged_types);
    if (is_of_node && agent == mesh_agent) return {};
    const bool is_fine = !agent.empty() && (is_mail(type) ? text_in(contents, "subject") == agent
                                                          : type == receipt_type(agent));
    if (is_fine) return {};
    return failure(ErrorCode::invalid, "event_malformed",
                   is_mail(type) ? "the message has no sender"
                                 : "event types that begin with starling/ are reserved",
                   is_mail(type) ? "name the sending agent" : "use another type");
}

bool fits_mailbox(const GroupOptions& options) {
    const bool is_mailbox = options.group.starts_with(mail_groups);
    if (!is_mailbox && !is_mail(options.type)) return true;
    const GroupOptions right = mailbox(options.agent);
    return !options.agent.empty() && options.group == right.group && options.type == right.type &&
           options.batch == 1;
}

std::vector<GroupOutput> mail_outputs(const MailReport& report, const HandledEvents& handled,
                                      const GroupOptions& options, WallTime now) {
    const std::optional<Value>& reply = report.reply;
    const bool is_rejected = report.end == WorkEnd::reject;
    std::vector<GroupOutput> outputs;
    for (const auto& message : handled.events) {
        if (!message) continue;
        const std::string id = Hasher("starling/v1/reply-id")
                                   .add(handled.group)
                                   .add(handled.reset)
                                   .add(std::string_view(message->subject))
                                   .add(std::string_view(message->id))
                                   .finish()
                                   .hex()
                                   .substr(0, 32);
        const bool is_answered = !is_rejected && reply && !message->subject.empty();
        const MailState state = is_rejected   ? MailState::undeliverable
                                : is_answered ? MailState::answered
                                              : MailState::read;
        Value::Map receipt{{"id", "r" + id}, {"data", std::string(name_of(state))}};
        if (is_rejected) {
            receipt[std::string(failure_field)] =
                report.reason.empty() ? "the handler gave no reason" : stored_reason(report.reason);
        }
        if (!message->subject.empty()) receipt["subject"] = message->subject;
        outputs.push_back(
            mail_output(receipt_type(options.agent), std::move(receipt), *message, options, now));
        if (!is_answered) continue;
        Value::Map answer{
            {"id", id}, {"subject", options.agent}, {std::string(reply_field), message->id}};
        answer[std::string(chain_field)] = replies_in(*message) + 1;  // I3
        if (!reply->is_null()) answer["data"] = *reply;
        outputs.push_back(
            mail_output(mail_type(message->subject), std::move(answer), *message, options, now));
        name_step_of(outputs.back(), handled);
    }
    return outputs;
}

WriteStep sending_of(const Letter& letter, const std::string& sender) {
    Value::Map attributes;
    if (!letter.reply_to.empty()) attributes[std::string(reply_field)] = letter.reply_to;
    if (letter.keep != Letter().keep) {
        const auto keep = std::chrono::duration_cast<std::chrono::milliseconds>(letter.keep);
        attributes[std::string(keep_field)] = std::int64_t{keep.count()};
    }
    return WriteStep::publish(
        {mail_type(letter.to), letter.data, sender, letter.id, std::move(attributes)});
}

WriteStep delivery_of(const CloudEvent& message, std::string_view agent) {
    Publication receipt{.type = receipt_type(agent), .data = "delivered"};
    receipt.subject = message.subject;
    receipt.attributes = Value::Map{{std::string(message_field), message.id}};
    return WriteStep::publish(receipt);
}

std::string expiry_reason(const std::string& last_failure) {
    return last_failure.empty() ? "it expired"
                                : "it expired, and last failed with: " + last_failure;
}

std::string endless_chain_reason(const CloudEvent& message) {
    if (replies_in(message) <= chain_max) return {};
    return "handlers have replied to each other 100 times in a row; return nothing to end a "
           "conversation";
}

void end_chain(CloudEvent& message) {
    const auto* known = message.attributes.as<Value::Map>();
    if (known == nullptr) return;
    Value::Map attributes = *known;
    attributes.erase(std::string(chain_field));
    message.attributes = std::move(attributes);
}

bool is_undeliverable(const Value& contents, std::uint64_t sent_ms, WallTime now) {
    const auto keep = std::chrono::duration_cast<std::chrono::milliseconds>(keep_in(contents));
    return wall_ms(now) > sent_ms + static_cast<std::uint64_t>(keep.count());
}

}  // namespace starling::node
