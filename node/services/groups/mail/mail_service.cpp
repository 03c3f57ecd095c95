#include "node/services/groups/mail/mail_service.hpp"

#include "base/hash.hpp"
#include "base/mutant.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/service_type.hpp"
#include "node/kit/step_context.hpp"
#include "node/services/groups/mail/mail.hpp"
#include "node/services/state/state_operations.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t mail_agent_bytes = 200;
constexpr std::size_t mail_id_length = 10;
constexpr char work_separator = '-';  // between the group's id of the work and the message's key

Error malformed_mail(std::string message, std::string hint) {
    return {ErrorCode::invalid, "mail_malformed", std::move(message), std::move(hint), Changed::no};
}

std::optional<Error> fault_in_agent(const std::string& agent, const std::string& role) {
    if (agent.empty()) {
        return malformed_mail("the " + role + " is missing",
                              role == "sender" ? "name the agent that sends it (C++: "
                                                 "WriteOptions::agent)"
                                               : "name the agent whose mailbox it is");
    }
    if (agent.size() <= mail_agent_bytes) return std::nullopt;
    return malformed_mail(
        "the name of the " + role + " has " + std::to_string(agent.size()) + " bytes",
        "use a name of 1 to 200 bytes");
}

std::optional<Error> fault_in_letter(const Letter& letter, const WriteOptions& options) {
    if (auto fault = fault_in_agent(options.agent, "sender")) return fault;
    if (auto fault = fault_in_agent(letter.to, "recipient")) return fault;
    if (letter.keep > Duration{}) return std::nullopt;
    return malformed_mail("keep is not a positive time", "omit it to retain the message 30 days");
}

std::optional<Error> fault_in_mail_name(const MailName& name) {
    if (name.sender.empty() || !name.to.empty()) return std::nullopt;
    return malformed_mail("a lookup by sender also needs the recipient", "name the recipient");
}

std::optional<Error> fault_in_mail_report(const MailReport& report) {
    const auto unused = [](const std::string& field, const std::string& ends) {
        return malformed_mail(field + " has no effect unless end is " + ends, "omit " + field);
    };
    const bool has_failed = report.end == WorkEnd::reject || report.end == WorkEnd::failed;
    if (report.reply && report.end != WorkEnd::done) return unused("reply", "done");
    if (!report.reason.empty() && !has_failed) return unused("reason", "reject or failed");
    if (report.after != Duration{} && report.end != WorkEnd::retry) return unused("after", "retry");
    return std::nullopt;
}

bool ends_message(const MailReport& report) {
    return report.end == WorkEnd::done || report.end == WorkEnd::reject;
}

Failed no_message(const MailName& name) {
    return {Error{ErrorCode::not_found, "message_missing",
                  "there is no message " + name.id + (name.to.empty() ? "" : " to " + name.to) +
                      (name.sender.empty() ? "" : " from " + name.sender),
                  "list a mailbox with starling mail ls --as AGENT", Changed::no}};
}

// Restates an error of the write in terms of the message, whose id the write only has as a hash.
Failed failed_send(Error error, const std::string& id) {
    if (error.name == "copies_missing") {
        error.message = "message " + id + " was sent: " + error.message;
        error.hint =
            "it is delivered when the nodes reconnect; to send it again without a "
            "duplicate, use the id " +
            id;
    } else if (error.name == "id_differs") {
        error.message = "the id \"" + id + "\" was already used for a different message";
        error.hint = "use a new id for each distinct message";
    }
    return {std::move(error)};
}

std::string work_suffix(const Mail& mail) {
    return work_separator + to_hex(MailIndex::key_of(mail));
}

WorkReport report_of_work(const std::string& work) {
    return {.id = work.substr(0, work.find(work_separator))};
}

// Nothing if the value names no message: an older node made it.
std::optional<Bytes> key_in_work(std::string_view work) {
    const std::size_t separator = work.find(work_separator);
    if (separator == std::string_view::npos) return std::nullopt;
    auto key = from_hex(work.substr(separator + 1));
    return key && key->size() == MailIndex::key_of({}).size() ? key : std::nullopt;
}

}  // namespace

std::string MailService::new_id(WallTime now) {
    constexpr std::string_view digits = "0123456789abcdefghjkmnpqrstvwxyz";
    std::uint64_t bits = Hasher("starling/v1/new-mail-id")
                             .add(self_.view())
                             .add(boot_.value)
                             .add(wall_ms(now))
                             .add(++ids_)
                             .finish64();
    std::string id;
    for (; id.size() < mail_id_length; bits /= digits.size()) id += digits[bits % digits.size()];
    return id;
}

void MailService::on(CallId call, const MailSendAsk& ask, const Turn& turn) {
    if (const auto fault = fault_in_letter(ask.letter, ask.options)) {
        return turn.out.answer(call, Failed{*fault});
    }
    // For a message, both ids mean the same: the key that makes sending it idempotent.
    Letter letter = ask.letter;
    if (letter.id.empty()) letter.id = ask.options.id;
    if (letter.id.empty()) letter.id = new_id(turn.now.wall);
    WriteAsk write{{sending_of(letter, ask.options.agent)}, ask.options};
    if (const auto fault = detail::fault_in(write.steps.front().value)) {
        return turn.out.answer(call, Failed{*fault});
    }
    // Another agent may repeat a step. Its message then differs from the first only in the sender.
    const bool is_of_step = is_derived_id(letter.id) && step_of_call(turn);
    const std::string sender = is_of_step ? std::string() : ask.options.agent;
    write.options.id = Hasher("starling/v1/mail-id").add(sender).add(letter.id).finish().hex();
    if (!ask.letter.id.empty() || !ask.options.id.empty())
        hold_id_of(write.options.id, write.steps, hooks_, turn);
    sends_[call] = calls_.ask(std::move(write), [this, call, is_of_step, id = letter.id](
                                                    const auto& written, const Turn& later) {
        sends_.erase(call);
        if (!written && is_of_step && written.error().name == "id_differs") {
            return later.out.answer(call, Ok{Published{id, 1, {}}});
        }
        if (!written) return later.out.answer(call, failed_send(written.error(), id));
        later.out.answer(call, Ok{Published{id, written->copies, written->version}});
    });
}

void MailService::on(CallId call, const MailFindAsk& ask, const Turn& turn) {
    if (const auto fault = fault_in_mail_name(ask.name)) {
        return turn.out.answer(call, Failed{*fault});
    }
    index_.find(MailIndex::prefix_of(ask.name), turn,
                [call, ask](const std::optional<StoredMail>& found, const Turn& later) {
                    if (!found) return later.out.answer(call, no_message(ask.name));
                    later.out.answer(call, Ok{found->mail});
                });
}

void MailService::on(CallId call, const MailListAsk& ask, const Turn& turn) {
    if (const auto fault = fault_in_agent(ask.query.agent, "recipient")) {
        return turn.out.answer(call, Failed{*fault});
    }
    listings_.begin(call, ask.query, turn);
}

void MailService::on_call_ended(CallId call) {
    if (const auto send = sends_.extract(call)) calls_.end(send.mapped());
    if (const auto reader = readers_.extract(call)) calls_.end(reader.mapped().group);
    reports_.erase(call);
    listings_.on_call_ended(call);
    commits_.on_call_ended(call);
}

// ------------------------------------------------------------------------------------- deliveries

void MailService::on(CallId call, const MailReceiveAsk& ask, const Turn& turn) {
    if (const auto fault = fault_in_agent(ask.agent, "recipient")) {
        return turn.out.answer(call, Failed{*fault});
    }
    if (ask.options.reader.size() > mail_agent_bytes) {
        return turn.out.answer(call, Failed{*fault_in_agent(ask.options.reader, "reader")});
    }
    const auto take = [this, call](const Result<GroupWork>& work, const Turn& later) {
        on_work(call, work, later);
    };
    GroupServeAsk serve{mailbox(ask.agent)};
    serve.options.backoff = ask.options.backoff;
    serve.options.max_attempts = ask.options.reader.empty() ? 0 : ask.options.max_attempts;
    readers_[call] = {ask.agent, ask.options.max_attempts, calls_.ask(std::move(serve), take),
                      ask.options.reader};
}

bool MailService::stop_reader(CallId call, const MailReportAsk& ask, const Turn& turn) {
    if (ask.report.end != WorkEnd::released || ask.work.empty()) return false;
    const auto reader = std::ranges::find_if(
        readers_, [&](const auto& each) { return each.second.name == ask.work; });
    if (reader == readers_.end()) return false;
    calls_.ask(GroupDrainAsk{reader->second.consumer});
    turn.out.answer(call, Ok{WorkReported{true}});
    return true;
}

void MailService::Reader::begin(const MailDelivery& delivery) {
    const auto keep = std::chrono::duration_cast<std::chrono::milliseconds>(delivery.message.keep);
    work = delivery.work;
    failures = delivery.failures;
    expires_ms = delivery.message.sent_ms + static_cast<std::uint64_t>(keep.count());
}

MailReport MailService::Reader::decided(MailReport report, WallTime now) const {
    const bool has_failed = report.end == WorkEnd::failed;
    const std::uint32_t spent = STARLING_MUTANT(275, failures + 1, failures + 2);
    if (has_failed && max_attempts > 0 && spent >= max_attempts) {
        report.end = WorkEnd::reject;
    } else if ((has_failed || report.end == WorkEnd::retry) && wall_ms(now) > expires_ms) {
        return {.end = WorkEnd::reject, .reason = expiry_reason(report.reason)};
    }
    return report;
}

void MailService::on_work(CallId call, const Result<GroupWork>& work, const Turn& turn) {
    if (!work) {
        calls_.end(readers_.extract(call).mapped().group);
        return turn.out.answer(call, Failed{work.error()});
    }
    if (!work->consumer.empty()) readers_.at(call).consumer = work->consumer;
    if (work->id.empty()) return turn.out.stream(call, Ok{MailDelivery{}});
    if (work->events.empty()) return;
    MailDelivery delivery{
        {}, mail_of(work->events.front()), work->attempt, work->failures, work->traceparent};
    delivery.work = work->id + work_suffix(delivery.message);
    delivery.message.state = MailState::delivered;
    Reader& reader = readers_.at(call);
    if (!reader.work.empty()) {
        reader.held = std::move(delivery);  // the group has forgotten one that was held before
        return;
    }
    reader.begin(delivery);
    turn.out.stream(call, Ok{std::move(delivery)});
}

// I1
void MailService::deliver_held(CallId call, const Turn& turn) {
    Reader& reader = readers_.at(call);
    reader.work.clear();
    if (!reader.held) return;
    const MailDelivery delivery = *std::exchange(reader.held, std::nullopt);
    reader.begin(delivery);
    const std::string& place = delivery.message.place;
    std::uint64_t number = 0;
    std::from_chars(place.data(), place.data() + place.size(), number);
    --number;  // an offset is one more than the number of its event
    index_.load({&number, 1}, turn,
                [this, call, delivery](const MailIndex::Messages& found, const Turn& later) {
                    const auto still = readers_.find(call);
                    if (still == readers_.end() || still->second.work != delivery.work) return;
                    const bool is_acknowledged =
                        !found.empty() && commits_.is_committed(found.front().event, later.out);
                    WorkReport report = report_of_work(delivery.work);
                    if (wall_ms(later.now.mesh_time()) > still->second.expires_ms) {
                        report.end = WorkEnd::reject;
                        report.reason = expiry_reason({});
                    } else if (STARLING_MUTANT(257, !is_acknowledged, true)) {
                        return later.out.stream(call, Ok{delivery});
                    }
                    calls_.ask(GroupReportAsk{std::move(report)});
                    deliver_held(call, later);
                });
}

void MailService::withdraw(const Mail& mail, const Turn& turn) {
    const std::string suffix = work_suffix(mail);
    for (auto& [call, reader] : readers_) {
        if (!reader.work.ends_with(suffix)) continue;
        calls_.ask(GroupReportAsk{report_of_work(reader.work)});  // frees the reader in the group
        deliver_held(call, turn);
    }
}

// ------------------------------------------------------------------------------- acknowledgements

std::optional<Error> MailService::fault_in_reply(const std::optional<Value>& reply,
                                                 const std::string& agent) const {
    if (!reply) return std::nullopt;
    if (auto fault = rules_.foreign_agent(agent, self_)) return fault;
    return detail::fault_in(Value::List{*reply});  // its event adds one level
}

// The key of a message begins with a hash of its id, and then one of its recipient.
bool MailService::is_foreign_delivery(const std::string& work, const std::string& agent) {
    const auto key = key_in_work(work);
    if (!key) return false;
    const Bytes own = MailIndex::prefix_of({{}, agent});
    const std::size_t start = MailIndex::prefix_of({}).size();
    return !equal(ByteView(own).subspan(start), ByteView(*key).subspan(start, own.size() - start));
}

void MailService::on(CallId call, const MailReportAsk& ask, const Turn& turn) {
    if (const auto fault = fault_in_mail_report(ask.report)) {
        return turn.out.answer(call, Failed{*fault});
    }
    if (stop_reader(call, ask, turn)) return;
    const auto reader = std::ranges::find_if(
        readers_, [&](const auto& each) { return each.second.work == ask.work; });
    if (reader == readers_.end() || ask.work.empty()) {
        reports_.insert(call);
        return commit_report(call, ask, turn);
    }
    if (const auto fault = fault_in_reply(ask.report.reply, reader->second.agent)) {
        return turn.out.answer(call, Failed{*fault});
    }
    reports_.insert(call);
    const MailReportAsk own{ask.work, reader->second.decided(ask.report, turn.now.mesh_time())};
    WorkReport report = report_of_work(own.work);
    report.end = own.report.end;
    report.output = own.report.reply;
    report.reason = own.report.reason;
    report.after = own.report.after;
    report.agreed = true;
    calls_.ask(GroupReportAsk{std::move(report)},
               [this, call, own](const Result<WorkReported>& reported, const Turn& later) {
                   if (!reported) {
                       return end_report(call, own.work, tl::unexpected(reported.error()), later);
                   }
                   if (reported->counts) return end_report(call, own.work, true, later);
                   commit_report(call, own, later);  // I2
               });
}

void MailService::commit_report(CallId call, const MailReportAsk& ask, const Turn& turn) {
    const auto key = key_in_work(ask.work);
    if (!key || !ends_message(ask.report)) return end_report(call, ask.work, false, turn);
    index_.find(*key, turn, [this, call, ask](std::optional<StoredMail> found, const Turn& later) {
        if (!found) return end_report(call, ask.work, false, later);
        if (const auto fault = fault_in_reply(ask.report.reply, found->mail.to)) {
            return end_report(call, ask.work, tl::unexpected(*fault), later);
        }
        const auto then = [this, call, work = ask.work, mail = found->mail](
                              const Result<bool>& committed, const Turn& last) {
            if (committed) withdraw(mail, last);
            end_report(call, work, committed ? Result<bool>(true) : committed, last);
        };
        commits_.add({call, std::move(*found), ask.report, reports_.contains(call), then});
    });
}

void MailService::end_report(CallId call, const std::string& work, const Result<bool>& counts,
                             const Turn& turn) {
    const bool is_awaited = reports_.erase(call) > 0;
    // After a refusal the delivery stays in flight: the client can acknowledge it differently.
    if (!counts && is_awaited) return turn.out.answer(call, Failed{counts.error()});
    if (is_awaited) turn.out.answer(call, Ok{WorkReported{*counts}});
    for (auto& [each, reader] : readers_) {
        if (!work.empty() && reader.work == work) deliver_held(each, turn);
    }
}

void MailService::on(CallId call, const MailReadAsk& ask, const Turn& turn) {
    auto fault = fault_in_agent(ask.name.to, "recipient");
    if (!fault) fault = fault_in_reply(ask.reply, ask.name.to);
    if (fault) return turn.out.answer(call, Failed{*fault});
    index_.find(MailIndex::prefix_of(ask.name), turn,
                [this, call, ask](const std::optional<StoredMail>& found, const Turn& later) {
                    if (!found) return later.out.answer(call, no_message(ask.name));
                    commit_read(call, *found, ask.reply);
                });
}

void MailService::commit_read(CallId call, const StoredMail& message,
                              const std::optional<Value>& reply) {
    const auto then = [this, call, mail = message.mail, replies = reply.has_value()](
                          const Result<bool>& is_first, const Turn& turn) mutable {
        if (!is_first) return turn.out.answer(call, Failed{is_first.error()});
        withdraw(mail, turn);
        if (replies && !*is_first) {
            return turn.out.answer(
                call,
                Failed{Error{ErrorCode::conflict, "conflict",
                             "message " + mail.id +
                                 " is already acknowledged or given up, so this reply was not sent",
                             "send it as a message with reply_to", Changed::no}});
        }
        if (*is_first || is_unread(mail))
            mail.state = replies ? MailState::answered : MailState::read;
        turn.out.answer(call, Ok{mail});
    };
    commits_.add({call, message, {.reply = reply}, false, then, true});
}

STARLING_REGISTER_SERVICE(MailService)

}  // namespace starling::node
