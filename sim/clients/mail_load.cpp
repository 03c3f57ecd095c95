#include "sim/clients/mail_load.hpp"

#include <algorithm>
#include <utility>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* mail_kept = "mail_is_kept";
constexpr const char* read_once = "mail_is_read_once";
constexpr const char* read_in_order = "mail_is_read_in_order";
constexpr const char* mail_read = "mail_is_read";
constexpr const char* mail_answered = "mail_is_answered";

constexpr std::uint64_t mail_pace_stream = 0x6d61696cULL << 32U;
constexpr std::uint64_t mail_choice_stream = 0x6d61696dULL << 32U;
constexpr std::uint64_t reader_stream = 0x6d61696eULL << 32U;
constexpr std::uint32_t agents = 2;
constexpr std::uint32_t mail_attempts = 2;
constexpr Duration reader_missed = 200ms;  // between two looks

std::string agent_name(std::uint32_t number) {
    return "a" + std::to_string(number);
}

// `shared`: the number of senders that all hosts share; 0: each host has its own.
std::string sender_name(std::uint32_t host, std::uint32_t shared) {
    return "s" + std::to_string(shared == 0 ? host : host % shared);
}

// The number in an id such as m7.
std::uint64_t number_in(const std::string& id) {
    return id.size() < 2 ? 0 : std::stoull(id.substr(1));
}

bool is_over(const std::string& state) {
    return state == name_of(MailState::read) || state == name_of(MailState::answered) ||
           state == name_of(MailState::undeliverable);
}

std::string message_of(const CloudEvent& receipt) {
    const auto* text = receipt.attributes["causationid"].as<std::string>();
    return text == nullptr ? std::string() : *text;
}

}  // namespace

MailLoad::MailLoad(const LoadSetup& setup, Findings& findings)
    : PacedLoad(setup, findings, Pace(setup, mail_pace_stream)) {
    if (setup.rate == 0) return;
    looks_ = setup.from;
    expect({mail_kept, read_once, read_in_order, mail_read, mail_answered});
}

std::optional<Duration> MailLoad::next_timer() const {
    return soonest({looks_, first_of(handled_)});
}

void MailLoad::work(Duration now, Clients& clients) {
    if (looks_ && now >= *looks_) {
        look_for_members(clients);
        looks_ = now + reader_missed;
    }
    while (is_due(now)) send(pace_.take(), now, clients);
    while (!handled_.empty() && handled_.begin()->first <= now) {
        const auto due = handled_.extract(handled_.begin());
        static_cast<void>(clients.call(due.mapped().host, due.mapped().request));
    }
}

void MailLoad::survey(Duration /*now*/, Clients& clients) {
    for (std::uint32_t host = 0; host < clients.hosts(); ++host) {
        replicas_[host] = {};
        read(host, "");
    }
}

// An agent has programs on two hosts: one of them gets each message.
void MailLoad::look_for_members(Clients& clients) {
    for (const Member& member : std::exchange(leaving_, {})) {
        std::optional<CallId>& call = members_[member];
        if (call) clients.end_call(member.second, *call);
        if (call) lose_reader(member);
        call.reset();
    }
    for (std::uint32_t agent = 0; agent < agents; ++agent) {
        join({agent, agent % clients.hosts()}, clients);
        join({agent, (agent + 1) % clients.hosts()}, clients);
    }
}

void MailLoad::join(const Member& member, Clients& clients) {
    std::optional<CallId>& call = members_[member];
    if (call) return;
    const node::MailReceiveAsk ask{agent_name(member.first),
                                   {mail_attempts, 20ms, agent_name(member.first)}};
    call = clients.call(member.second, node::request_bytes(ask));
}

void MailLoad::lose_reader(const Member& member) {
    if (const auto held = holding_.extract(member)) ++sent_[held.mapped()].failures;
    ++unseen_failures_;
}

void MailLoad::send(std::uint64_t number, Duration now, Clients& clients) {
    Rng choice(setup_.seed, mail_choice_stream + number);
    const auto drawn = static_cast<std::uint32_t>(choice.below(clients.hosts()));
    const std::uint32_t host = writer_at(setup_, drawn, now);
    const auto agent = static_cast<std::uint32_t>(choice.below(agents));
    const std::string id = "m" + std::to_string(number);
    const std::string sender = sender_name(host, setup_.subjects);
    const node::MailSendAsk ask{{agent_name(agent), static_cast<std::int64_t>(number), id},
                                {.agent = sender}};
    const auto call = clients.call(host, node::request_bytes(ask));
    if (!call) return;
    ++counts_.edits;
    sent_[id] = {now, std::to_string(setup_.publisher_at(host)) + "/" + agent_name(agent), ""};
    waiting_.emplace(CallKey{host, *call}, id);
}

void MailLoad::read(std::uint32_t host, const std::string& after) {
    const EventQuery query{.type = "starling/*", .after = after, .since_ms = 0, .max = 1000};
    const auto call = clients_->call(host, node::request_bytes(node::EventsAsk{query}));
    if (call) reading_.emplace(host, *call);
}

void MailLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool last, Duration now) {
    for (auto& [member, serving] : members_) {
        if (member.second != host || serving != call) continue;
        const auto delivery = node::answer_from<MailDelivery>(decoder_, body);
        if (delivery && !delivery->work.empty()) on_message(member, *delivery, now);
        if (last) serving.reset();
        return;
    }
    if (reading_.erase({host, call}) > 0) {
        const auto page = node::answer_from<EventPage>(decoder_, body);
        if (page) on_page(host, *page);
        return;
    }
    const auto waiting = waiting_.extract({host, call});
    if (!waiting) return;
    const auto written = node::answer_from<Published>(decoder_, body);
    ++(written ? counts_.answered : counts_.failed);
    if (written) sent_[waiting.mapped()].version = written->version;
}

// A reader answers some messages. Now and then it fails, rejects, retries later, acknowledges by id
// or twice, or disconnects with the message in flight and perhaps acknowledges it afterwards.
void MailLoad::on_message(const Member& member, const MailDelivery& delivery, Duration now) {
    Rng choice(setup_.seed, reader_stream + works_++);
    const std::uint64_t kind = choice.below(20);
    const Mail& message = delivery.message;
    holding_[member] = message.id;
    const auto reply = choice.below(3) == 0 ? std::make_optional(message.data) : std::nullopt;
    const auto after = [&](Duration most, const auto& ask) {
        handled_.emplace(now + choice.between(Duration{0}, most),
                         Handled{member.second, node::request_bytes(ask)});
    };
    const node::MailReportAsk acknowledgement{delivery.work, {.reply = reply}};
    if (kind <= 1 && now < setup_.healed_at) {  // a disconnect is a fault
        leaving_.insert(member);
        if (kind == 1) after(2 * reader_missed, acknowledgement);
        return;
    }
    if (kind == 2) {
        return after(20ms,
                     node::MailReportAsk{delivery.work, {.end = WorkEnd::retry, .after = 50ms}});
    }
    if (kind >= 5 && kind <= 7) {
        const WorkEnd end = kind == 7 ? WorkEnd::reject : WorkEnd::failed;
        sent_[message.id].failures += end == WorkEnd::reject ? mail_attempts : 1;
        return after(20ms, node::MailReportAsk{delivery.work, {.end = end, .reason = "bad"}});
    }
    if (kind == 3) after(10ms, node::MailReadAsk{{message.id, message.to, message.sender}, reply});
    if (kind == 4) after(500ms, acknowledgement);
    after(20ms, acknowledgement);
}

void MailLoad::on_page(std::uint32_t host, const EventPage& page) {
    Replica& replica = replicas_[host];
    // A full log moves unread messages to its end, also between two pages.
    const auto earlier = setup_.has_dropped_events() ? replica.listed : std::set<std::string>();
    for (const CloudEvent& event : page.events) {
        if (event.type.starts_with("starling/receipt/")) {
            const auto* state = event.data.as<std::string>();
            replica.receipts.emplace_back(message_of(event), state == nullptr ? "" : *state);
        } else if (event.type.starts_with("starling/mail/")) {
            if (earlier.contains(event.id)) continue;
            replica.listed.insert(event.id);
            const Mail mail = mail_of(event);
            ++(mail.reply_to.empty() ? replica.messages[mail.id] : replica.replies[mail.reply_to]);
        }
    }
    replica.whole = !page.more;
    if (page.more) read(host, page.last);
}

void MailLoad::on_crash(std::uint32_t host) {
    for (auto& [member, call] : members_) {
        if (member.second == host && std::exchange(call, std::nullopt)) lose_reader(member);
    }
    counts_.lost += drop_calls(waiting_, host);
    drop_calls(reading_, host);
    std::erase_if(handled_, [&](const auto& each) { return each.second.host == host; });
    replicas_.erase(host);
}

void MailLoad::conclude(Duration now) {
    for (const auto& [host, replica] : replicas_) {
        if (!replica.whole) {
            findings_.violated(mail_kept, {now, host, "no list"});
            continue;
        }
        check_messages(host, replica, now);
        check_receipts(host, replica, now);
    }
}

void MailLoad::check_messages(std::uint32_t host, const Replica& replica, Duration now) {
    for (const auto& [id, sent] : sent_) {
        const auto found = replica.messages.find(id);
        const int count = found == replica.messages.end() ? 0 : found->second;
        const bool is_certain = setup_.must_be_kept(sent.version);
        if (is_certain) findings_.looked(mail_kept);
        if (count == 1 || (count == 0 && !is_certain)) continue;
        findings_.violated(mail_kept,
                           {now, host, id + " is there " + std::to_string(count) + " times"});
    }
}

void MailLoad::check_receipts(std::uint32_t host, const Replica& replica, Duration now) {
    std::set<std::string> read;
    std::map<std::string, std::uint64_t> latest;  // that was read of each sender
    for (const auto& [id, state] : replica.receipts) {
        if (!is_over(state)) continue;
        findings_.looked(read_once);
        if (!read.insert(id).second) {
            findings_.violated(read_once, {now, host, id});
            continue;
        }
        findings_.looked(read_in_order);
        std::uint64_t& before = latest[sent_[id].stream];
        if (number_in(id) < before) {
            findings_.violated(read_in_order,
                               {now, host, id + " was read behind m" + std::to_string(before)});
        }
        before = std::max(before, number_in(id));
        findings_.looked(mail_answered);
        const auto reply = replica.replies.find(id);
        const int replies = reply == replica.replies.end() ? 0 : reply->second;
        const int promised = state == name_of(MailState::answered) ? 1 : 0;
        if (replies == promised || (setup_.has_dropped_events() && replies < promised)) continue;
        findings_.violated(mail_answered,
                           {now, host, id + " has " + std::to_string(replies) + " replies"});
    }
    check_read(host, replica, read, now);
}

void MailLoad::check_read(std::uint32_t host, const Replica& replica,
                          const std::set<std::string>& read, Duration now) {
    if (setup_.retention != nullptr && setup_.retention->may_expire_mail()) return;
    std::uint64_t unexplained = 0;
    for (const auto& [id, state] : replica.receipts) {
        if (state != name_of(MailState::undeliverable) || sent_[id].failures >= mail_attempts)
            continue;
        unexplained += mail_attempts - sent_[id].failures;
        if (unexplained <= unseen_failures_) continue;
        findings_.violated(mail_read, {now, host, id + " was given up before its last attempt"});
    }
    for (const auto& [id, sent] : sent_) {
        if (!setup_.must_be_handled(sent.at) || !replica.messages.contains(id)) continue;
        findings_.looked(mail_read);
        if (!read.contains(id)) findings_.violated(mail_read, {now, host, id + " was not read"});
    }
}

}  // namespace starling::sim
