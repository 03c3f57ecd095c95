#include "node/calls/mail.hpp"
#include "node/client/questions.hpp"

namespace starling::calls {

Request<Published> send(const Letter& letter, const WriteOptions& options) {
    return detail::request_of(node::MailSendAsk{letter, options});
}

Request<Mail> find_message(const MailName& name) {
    return detail::request_of(node::MailFindAsk{name});
}

Request<MailPage> list_messages(const MailQuery& query) {
    return detail::request_of(node::MailListAsk{query});
}

Stream<MailDelivery> receive_messages(const std::string& agent, const MailOptions& options) {
    return detail::as_stream(detail::request_of(node::MailReceiveAsk{agent, options}));
}

Request<WorkReported> report_delivery(const std::string& work, const MailReport& report) {
    return detail::request_of(node::MailReportAsk{work, report});
}

Request<WorkReported> acknowledge_delivery(const std::string& work,
                                           const std::optional<Value>& reply) {
    return report_delivery(work, {.reply = reply});
}

Request<WorkReported> redeliver(const std::string& work, std::chrono::nanoseconds after) {
    return report_delivery(work, {.end = WorkEnd::retry, .after = after});
}

Request<Mail> acknowledge_message(const MailName& name, const std::optional<Value>& reply) {
    return detail::request_of(node::MailReadAsk{name, reply});
}

}  // namespace starling::calls
