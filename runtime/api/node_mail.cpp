// Messages for the program that embeds a node.
#include "runtime/api/ending_watch.hpp"
#include "runtime/api/node_inside.hpp"
#include <starling/mail.hpp>

#include <sodium.h>

#include <array>
#include <exception>
#include <memory>
#include <optional>
#include <string>
#include <utility>

namespace starling {
namespace {

// Runs the handler of Node::on_mail inside poll(), and reports every way in which it ends.
class MailReader : public std::enable_shared_from_this<MailReader> {
public:
    using Ask = std::function<std::optional<Pending<WorkReported>>(calls::Request<WorkReported>)>;

    MailReader(Node::MailHandler handler, Node::ErrorHandler refused, Ask ask)
        : handler_(std::move(handler)), refused_(std::move(refused)), ask_(std::move(ask)) {}

    void take(const Result<MailDelivery>& delivery) {
        if (!delivery && refused_) refused_(delivery.error());
        if (!delivery || delivery->work.empty()) return;
        MailReport report;
        try {
            report = handler_(*delivery);
        } catch (const std::exception& error) {
            fail(delivery->work, error.what());
            throw;
        } catch (...) {
            fail(delivery->work, "the handler threw");
            throw;
        }
        send(delivery->work, report, true);
    }

private:
    void fail(const std::string& work, std::string_view reason) {
        constexpr std::size_t reason_bytes = 1024;  // more than the node stores
        const std::string shortened(reason.substr(0, reason_bytes));
        send(work, {.end = WorkEnd::failed, .reason = shortened}, false);
    }

    // A delivery that is never reported would block the reader. `may_fail`: if the node refuses
    // this report, a failure is reported instead.
    void send(const std::string& work, const MailReport& report, bool may_fail) {
        auto sent = ask_(calls::report_delivery(work, report));
        if (!sent) return;
        sent->then([self = shared_from_this(), work, report,
                    may_fail](const Result<WorkReported>& answer) {
            if (answer) return;
            const Error& error = answer.error();
            if (error.name == "calls_waiting") return self->send(work, report, may_fail);
            if (may_fail && error.changed == Changed::no) self->fail(work, error.message);
            if (self->refused_) self->refused_(error);
        });
    }

    const Node::MailHandler handler_;
    const Node::ErrorHandler refused_;
    const Ask ask_;
};

}  // namespace

Result<Watch> Node::on_mail(const std::string& agent, MailHandler handler,
                            const MailOptions& options, ErrorHandler refused) {
    const std::weak_ptr<Inside> weak = inside_;
    const auto reader = std::make_shared<MailReader>(
        std::move(handler), std::move(refused),
        [weak](calls::Request<WorkReported> request) -> std::optional<Pending<WorkReported>> {
            const auto inside = weak.lock();
            if (!inside) return std::nullopt;
            return inside->ask(std::move(request));
        });
    MailOptions named = options;
    if (named.reader.empty()) {
        std::array<std::uint8_t, 16> name{};
        randombytes_buf(name.data(), name.size());
        named.reader = to_hex(name);
    }
    auto watch = follow(calls::receive_messages(agent, named),
                        [reader](const Result<MailDelivery>& delivery) { reader->take(delivery); });
    if (!watch) return watch;
    return ending_with(std::move(*watch), inside_->shared_inbox(), [weak, name = named.reader] {
        if (const auto inside = weak.lock())
            static_cast<void>(inside->ask(calls::report_delivery(name, {WorkEnd::released})));
    });
}

Pending<Published> Node::send(const Letter& letter, const WriteOptions& options) {
    return ask(calls::send(letter, options));
}

Pending<GroupChanged> Node::finish_event(const std::string& group, const std::string& type,
                                         const std::string& place) {
    return ask(calls::finish_event(group, type, place));
}

}  // namespace starling
