#include "server/routes/mailbox.hpp"

#include <algorithm>
#include <memory>
#include <utility>

namespace starling::cli {
namespace {

using Wanted = std::function<bool(const CloudEvent&)>;
using TakeEvents = std::function<void(Result<std::vector<CloudEvent>>)>;

// Page after page, of what is there.
class Pages : public std::enable_shared_from_this<Pages> {
public:
    Pages(Node& node, EventQuery query, Wanted wanted, TakeEvents take)
        : node_(node),
          query_(std::move(query)),
          wanted_(std::move(wanted)),
          take_(std::move(take)) {}

    void ask() {
        node_.events(query_).then([self = shared_from_this()](const Result<EventPage>& page) {
            if (!page) return self->take_(tl::unexpected(page.error()));
            std::ranges::copy_if(page->events, std::back_inserter(self->events_), self->wanted_);
            if (!page->more) return self->take_(std::move(self->events_));
            self->query_.after = page->last;
            self->ask();
        });
    }

private:
    Node& node_;
    EventQuery query_;
    const Wanted wanted_;
    const TakeEvents take_;
    std::vector<CloudEvent> events_;
};

void read_all(Node& node, const std::string& type, Wanted wanted, TakeEvents take) {
    EventQuery query;
    query.type = type;
    query.since_ms = 0;
    query.max = 1000;
    query.by_time = !type.ends_with('*');
    std::make_shared<Pages>(node, query, std::move(wanted), std::move(take))->ask();
}

void with_receipts(Node& node, const std::string& agent, std::vector<Mail> mail, TakeMail take) {
    read_all(
        node, receipt_type(agent), [](const CloudEvent&) { return true; },
        [mail = std::move(mail),
         take = std::move(take)](const Result<std::vector<CloudEvent>>& receipts) mutable {
            if (!receipts) return take(tl::unexpected(receipts.error()));
            apply_receipts(mail, *receipts);
            take(std::move(mail));
        });
}

void read_mail(Node& node, const std::string& type, Wanted wanted, TakeMail take) {
    read_all(node, type, std::move(wanted),
             [&node, take = std::move(take)](const Result<std::vector<CloudEvent>>& events) {
                 if (!events) return take(tl::unexpected(events.error()));
                 std::vector<Mail> mail;
                 std::ranges::transform(*events, std::back_inserter(mail), mail_of);
                 if (mail.empty()) return take(std::move(mail));
                 const std::string agent = mail.front().to;
                 with_receipts(node, agent, std::move(mail), take);
             });
}

}  // namespace

void read_mailbox(Node& node, const std::string& agent, TakeMail take) {
    read_mail(
        node, mail_type(agent), [](const CloudEvent&) { return true; }, std::move(take));
}

void find_message(Node& node, const std::string& id, const std::string& agent, TakeMail take) {
    const std::string type = agent.empty() ? mail_type("") + "*" : mail_type(agent);
    bool is_found = false;
    const auto is_it = [id, is_found](const CloudEvent& event) mutable {
        return event.id == id && !std::exchange(is_found, true);
    };
    read_mail(node, type, is_it, std::move(take));
}

}  // namespace starling::cli
