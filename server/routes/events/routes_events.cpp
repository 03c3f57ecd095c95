#include "base/limits.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/documents/events.hpp"
#include "server/http/headers.hpp"
#include "server/routes/events/cloud_events.hpp"
#include "server/routes/events/portable_cursor.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include "server/routes/requests/read_into.hpp"

#include <fmt/format.h>

#include <chrono>
#include <deque>
#include <memory>
#include <optional>
#include <utility>

namespace starling::cli {
namespace {

// A client with a session is remote even if a proxy passes it to a port without TLS.
bool may_change_nodes(const HttpRequest& request) {
    return request.is_remote || request.headers.contains("starling-session");
}

constexpr std::uint64_t events_page_max = 1000;
constexpr std::uint32_t stream_page = 64;
constexpr auto stream_wait = std::chrono::seconds{20};  // then the client may be gone

Pending<Published> publish_traced(Node& node, const Publication& event) {
    WriteOptions options;
    options.trace = text_at(event.attributes, "traceparent");
    if (options.trace.size() > limits::name_bytes) options.trace.clear();  // it stays an attribute
    return node.publish(event, options);
}

// The events of a batch succeed or fail one by one. The response has the first failure.
void answer_batch(const std::vector<Result<Published>>& results, const Exchange& exchange) {
    Value::List items;
    std::optional<Error> first;
    Changed changed = Changed::no;
    for (const Result<Published>& result : results) {
        const Changed own = result ? Changed::yes : result.error().changed;
        if (changed != Changed::yes && own != Changed::no) changed = own;
        if (result) {
            items.emplace_back(document_of(*result));
        } else if (!first) {
            first = result.error();
            first->message =
                fmt::format("event {} of the batch: {}", items.size() + 1, result.error().message);
        }
    }
    if (!first) return exchange.reply(Value(Value::Map{{"items", std::move(items)}}));
    first->message += fmt::format("; {} of {} events were published, and resending them is safe",
                                  items.size(), results.size());
    first->changed = changed;
    exchange.fail(*first);
}

// One call for each event, because each has its own idempotency key and trace, and a write has one.
void publish_batch(Node& node, const std::vector<Publication>& events, const Exchange& exchange) {
    if (events.empty()) return answer_batch({}, exchange);
    const auto results = std::make_shared<std::vector<Result<Published>>>(events.size());
    const auto left = std::make_shared<std::size_t>(events.size());
    for (std::size_t index = 0; index < events.size(); ++index) {
        publish_traced(node, events[index])
            .then([results, left, index, exchange](const Result<Published>& result) {
                (*results)[index] = result;
                if (--*left == 0) answer_batch(*results, exchange);
            });
    }
}

void publish_cloud_events(Node& node, const HttpRequest& request, const Exchange& exchange) {
    auto events = publications_in(request);
    if (!events) return exchange.fail(events.error());
    const auto key = header_in(request, "idempotency-key");
    const auto refuse_key = [&](const std::string& why) {
        exchange.fail(
            {ErrorCode::invalid, "header_unsupported", "the header Idempotency-Key " + why,
             "remove the header: type, source and id identify a CloudEvent", Changed::no});
    };
    if (content_mode(request) == ContentMode::batched) {
        if (key) return refuse_key("is not supported on a batch");
        return publish_batch(node, *events, exchange);
    }
    Publication& event = events->front();
    if (key) {
        const std::string id = unquoted(*key);
        if (id.empty()) return refuse_key("is empty");
        if (!event.id.empty() && event.id != id) {
            return refuse_key("contradicts id, which is " + shortened(json_text(event.id), 100));
        }
        event.id = id;
    }
    answer_with(publish_traced(node, event), exchange, shown_document);
}

void publish_event(Node& node, const HttpRequest& request, const Exchange& exchange) {
    if (content_mode(request) != ContentMode::none) {
        return publish_cloud_events(node, request, exchange);
    }
    Fields in = Fields::of_body(request);
    Publication event;
    event.type = in.required("type");
    event.data = in.value("data");
    event.subject = in.text("subject");
    event.id = in.text("id");
    event.attributes = in.value("attributes");
    WriteOptions options;
    read_into(in, options,
              {{.field = "copies", .min = 1, .max = 65'535},
               {.field = "within", .called = "timeout_ms"},
               {.field = "id", .is_elsewhere = true},
               {.field = "waited", .is_elsewhere = true},
               {.field = "local", .is_elsewhere = true},
               {.field = "root_signature", .is_elsewhere = true},
               {.field = "seen_within", .called = "within_ms"}});
    if (in.has("within_ms") && !in.has("seen_by"))
        in.fault("within_ms", "within_ms has no effect without seen_by");
    if (auto error = in.error()) {
        if (!text_at(json_value(request.body).value_or(Value()), "specversion").empty()) {
            error->hint =
                fmt::format("the body looks like a CloudEvent; send it with the media type {}",
                            cloud_event_type);
        }
        return exchange.fail(*error);
    }
    answer_with(node.publish(event, options), exchange, shown_document);
}

EventQuery query_in(Fields& in) {
    EventQuery query;
    if (in.has("type")) query.type = in.text("type");
    query.after = in.text("after");
    query.subject = in.text("subject");
    query.since_ms = moment_in(in, "from");
    return query;
}

void list_events(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    EventQuery query = query_in(in);
    query.max = static_cast<std::uint32_t>(in.number("max", events_page_max, {1, events_page_max}));
    query.wait = in.duration("wait_ms", {});
    query.by_time = in.flag("by_time");
    query.newest = in.flag("newest");
    if (query.newest && in.text("from") == "now") in.fault("from", "from=now excludes newest");
    if (query.by_time && query.wait.count() != 0)
        in.fault("wait_ms", "wait_ms has no effect with by_time");
    if (const auto error = in.error()) return exchange.fail(*error);
    if (!may_change_nodes(request) || query.by_time || query.newest) {
        return answer_with(node.events(query), exchange,
                           [](const EventPage& page) { return document_of(page); });
    }
    const PortableCursor before(node.id(), query);
    before.apply_to(query);
    answer_with(node.events(query), exchange, [before](const EventPage& page) {
        PortableCursor cursor = before;
        cursor.advance(page);
        Value::Map document = document_of(page);
        document["cursor"] = cursor.text();
        return document;
    });
}

// Events as fast as the client reads them; between two pages nothing waits here.
class EventPush : public std::enable_shared_from_this<EventPush> {
public:
    EventPush(Node& node, EventQuery query, const Exchange& exchange)
        : node_(node), query_(std::move(query)), exchange_(exchange) {
        query_.max = stream_page;
        is_resumed_ = !query_.after.empty();
    }

    void send_cursors() { cursor_.emplace(node_.id(), query_); }

    void ask() {
        if (cursor_) {
            exchange_.push("cursor", json_text(Value::Map{{"cursor", cursor_->text()}}));
            cursor_->apply_to(query_);
        }
        node_.events(query_).then([self = shared_from_this()](Result<EventPage> page) {
            if (!self->exchange_.is_open()) return;
            if (page) return self->take(std::move(*page));
            if (page.error().name == "value_unavailable") return self->ask();
            self->exchange_.end_stream(page.error());
        });
    }

private:
    void take(EventPage page) {
        // A stream that begins with the retained events has missed none of the older ones.
        if (page.gap && (is_resumed_ || caught_up_) && !has_told_gap_) {
            exchange_.push("gap", json_text(Value::Map{{"place", query_.after}}));
        }
        has_told_gap_ = page.gap;
        query_.after = page.last;
        if (cursor_) cursor_->advance(page);
        std::ranges::move(page.events, std::back_inserter(waiting_));
        if (!page.more && !std::exchange(caught_up_, true)) {
            has_mark_ = true;
            query_.wait = stream_wait;
        }
        pump();
    }

    void pump() {
        while (!waiting_.empty()) {
            if (!exchange_.has_room()) {
                exchange_.when_drained([self = shared_from_this()] { self->pump(); });
                return;
            }
            exchange_.push("event", json_text(envelope_of(waiting_.front())),
                           waiting_.front().place);
            waiting_.pop_front();
        }
        if (std::exchange(has_mark_, false)) {
            exchange_.push("caught_up", json_text(Value::Map{{"place", query_.after}}),
                           query_.after);
        }
        ask();
    }

    Node& node_;
    EventQuery query_;
    const Exchange exchange_;
    std::deque<CloudEvent> waiting_;
    std::optional<PortableCursor> cursor_;
    bool caught_up_ = false;
    bool has_mark_ = false;
    bool is_resumed_ = false;
    bool has_told_gap_ = false;
};

void stream_events(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const EventQuery query = query_in(in);
    if (const auto error = in.error()) return exchange.fail(*error);
    push_events(node, query, request, exchange);
}

std::vector<Field> query_fields_and(std::vector<Field> more) {
    more.insert(more.begin(), {{"type", "an event type, or a pattern such as log.*"},
                               {"subject", "only events with this subject"},
                               {"from", "start, now or a time such as 10:00"},
                               {"after", "only events after this offset (`place` or `last`)"}});
    return more;
}

const std::vector<Route> event_route_table{
    {"POST",
     "/v1/events",
     needs(scope::events),
     "Published|PublishedBatch",
     "publishes an event; also accepts a CloudEvent as JSON or with ce- headers",
     publish_event,
     {{"type", "the event type, such as log.raw", Field::text, Field::required},
      {"data", "any JSON", Field::value},
      {"subject", "what the event is about"},
      {"id", "idempotency key: publishing the same type and id again has no effect"},
      {"attributes", "additional CloudEvents attributes, by name", Field::value},
      {"agent", "the agent name to act as"},
      {"reason", "a human-readable reason"},
      {"trace", "W3C trace id or traceparent"},
      {"copies",
       "respond once this many nodes have it on disk; by default 2 if the mesh has that many",
       Field::number},
      {"timeout_ms", "how long to wait for the replicas", Field::duration},
      {"seen_by", "consumer groups; respond once each has handled the event", Field::texts},
      {"within_ms", "how long to wait for seen_by before failing with not_seen", Field::duration}},
     Answer::late},
    {"GET", "/v1/events/list", needs(scope::read | scope::events), "EventPage",
     "lists events in the order in which this node received them, paginated", list_events,
     query_fields_and(
         {{"max", "maximum number of events per page", Field::number},
          {"wait_ms", "how long to wait for the first item if there is none", Field::duration},
          {"by_time", "list events of one type in the order of their publishers' clocks",
           Field::flag},
          {"newest",
           "list the newest events first, back to `from`; `after` then leads to older ones",
           Field::flag}}),
     Answer::late},
    {"GET", "/v1/events/stream", needs(scope::read | scope::events), "EventStream",
     "streams events, starting from an offset or a time", stream_events, query_fields_and({}),
     Answer::events},
};

}  // namespace

void push_events(Node& node, EventQuery query, const HttpRequest& request,
                 const Exchange& exchange) {
    const std::string last = header_in(request, "last-event-id").value_or("");
    if (last.find_first_not_of("0123456789") != std::string::npos) {
        return exchange.fail({ErrorCode::invalid, "header_unsupported",
                              "Last-Event-ID: " + printable(last) + " is not a valid offset",
                              "send the `id` line of the last event that you received",
                              Changed::no});
    }
    if (!last.empty()) {  // a client reconnects with the URL that it began with
        query.after = last;
        query.since_ms.reset();
    }
    const auto push = std::make_shared<EventPush>(node, std::move(query), exchange);
    exchange.begin_stream([] {});
    if (may_change_nodes(request)) push->send_cursors();
    push->ask();
}

std::span<const Route> event_routes() {
    return event_route_table;
}

}  // namespace starling::cli
