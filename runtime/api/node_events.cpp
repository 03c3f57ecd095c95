// Events for the program that embeds a node.
#include "node/calls/events.hpp"
#include "node/policy/event_patterns.hpp"
#include "runtime/api/node_inside.hpp"

#include <atomic>

namespace starling {
namespace {

constexpr std::chrono::minutes page_awaited{1};

// Asks for page after page, the next one when the program took all of the last.
class EventTail : public std::enable_shared_from_this<EventTail> {
public:
    using Read = std::function<Pending<EventPage>(const EventQuery&)>;

    EventTail(EventQuery query, Read read, std::shared_ptr<detail::Inbox> inbox,
              Node::EventHandler handler, std::function<void()> on_gap)
        : query_(std::move(query)),
          read_(std::move(read)),
          inbox_(std::move(inbox)),
          handler_(std::move(handler)),
          on_gap_(std::move(on_gap)),
          expects_all_(!query_.after.empty() || !query_.since_ms) {
        query_.wait = page_awaited;
    }

    void ask() {
        if (ended_) return;
        read_(query_).then(
            [self = shared_from_this()](const Result<EventPage>& page) { self->take(page); });
    }

    void end() { ended_ = true; }

private:
    // A handler that throws ends itself alone: each event waits for its own turn.
    void take(const Result<EventPage>& page) {
        if (!page && page.error().name == "node_closed") return;
        if (page) {
            query_.after = page->last;
            const bool is_new_gap = page->gap && !std::exchange(had_gap_, true);
            if (is_new_gap && expects_all_ && on_gap_) {
                inbox_->post([self = shared_from_this()] {
                    if (!self->ended_) self->on_gap_();
                });
            }
            had_gap_ = page->gap;
            expects_all_ = expects_all_ || !page->more;
            for (const CloudEvent& event : page->events) {
                inbox_->post([self = shared_from_this(), event] {
                    const TraceScope scope({event.traceparent});
                    if (!self->ended_) self->handler_(event);
                });
            }
        }
        inbox_->post([self = shared_from_this()] { self->ask(); });
    }

    EventQuery query_;
    const Read read_;
    const std::shared_ptr<detail::Inbox> inbox_;
    const Node::EventHandler handler_;
    const std::function<void()> on_gap_;
    bool expects_all_;  // it is past the events that were retained when it began
    bool had_gap_ = false;
    std::atomic<bool> ended_{false};
};

}  // namespace

Pending<Published> Node::publish(const Publication& event, const WriteOptions& options) {
    return ask(calls::publish(event, options));
}

Pending<EventPage> Node::events(const EventQuery& query) const {
    return ask(calls::events(query));
}

Result<Watch> Node::on_event(const EventQuery& query, EventHandler handler) {
    return on_event(query, std::move(handler), nullptr);
}

Result<Watch> Node::on_event(const EventQuery& query, EventHandler handler,
                             std::function<void()> on_gap) {
    if (auto fault = node::fault_in_pattern(query.type)) return tl::unexpected(std::move(*fault));
    if (query.newest) {
        return failure(ErrorCode::invalid, "invalid", "a subscription cannot run newest first",
                       "list the newest events with events()");
    }
    const auto& inbox = inside_->shared_inbox();
    const std::weak_ptr<Inside> weak = inside_;
    const auto read = [weak, inbox](const EventQuery& asked) {
        const auto inside = weak.lock();
        if (inside) return inside->ask(calls::events(asked));
        return detail::failed_call<EventPage>(inbox, detail::node_closed());
    };
    const auto tail =
        std::make_shared<EventTail>(query, read, inbox, std::move(handler), std::move(on_gap));
    const detail::Line line{[tail](const detail::Line::Sink&) {
                                tail->ask();
                                return CallId{1};
                            },
                            [tail](CallId) { tail->end(); }};
    auto subscription = std::make_shared<detail::Subscription>(
        0, inbox, line, detail::Subscription::Read(), detail::Subscription::Handler());
    if (!subscription->open()) return tl::unexpected<Error>(inside_->refused());
    return Watch(std::move(subscription));
}

}  // namespace starling
