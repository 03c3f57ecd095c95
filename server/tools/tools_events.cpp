// Tools of a model: publishing and reading events.
#include "server/common/words.hpp"
#include "server/routes/handlers.hpp"
#include "server/tools/tools.hpp"

#include <chrono>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::uint32_t empty_pages_max = 256;  // that one call skips

void publish_tool_event(ToolCall& call) {
    Fields& in = call.arguments;
    const Publication event{.type = in.required("type"),
                            .data = in.value("data"),
                            .subject = in.text("subject"),
                            .id = in.text("id")};
    if (const auto error = in.error()) return call.answer.refuse(*error);
    call.answer.give(call.node.publish(event, {.agent = call.agent, .trace = call.trace}),
                     [](const Published& published) {
                         return Value::Map{{"id", published.id}};
                     });
}

Value::Map events_for_model(const EventPage& page) {
    Value::List items;
    for (const CloudEvent& event : page.events) {
        Value::Map shown{{"type", event.type},
                         {"id", event.id},
                         {"data", event.data},
                         {"age", duration_text(event.age)}};
        if (!event.subject.empty()) shown["subject"] = event.subject;
        if (!event.agent.empty()) shown["agent"] = event.agent;
        items.emplace_back(std::move(shown));
    }
    Value::Map shown{{"items", std::move(items)}, {"after", page.last}, {"more", page.more}};
    if (page.gap) shown["gap"] = "some events after your offset have been deleted";
    return shown;
}

// The node returns an empty page when a stretch of its log has no event of the type.
void give_first_events(Node& node, const ToolAnswer& answer, const EventQuery& query,
                       std::uint32_t skipped) {
    node.events(query).then([&node, answer, query, skipped](const Result<EventPage>& page) {
        if (!page) return answer.refuse(page.error());
        if (!page->events.empty() || !page->more || page->gap || skipped == empty_pages_max) {
            return answer.give(events_for_model(*page));
        }
        EventQuery rest = query;
        rest.after = page->last;
        rest.wait = {};
        give_first_events(node, answer, rest, skipped + 1);
    });
}

void list_tool_events(ToolCall& call) {
    Fields& in = call.arguments;
    EventQuery query;
    if (in.has("type")) query.type = in.text("type");
    query.after = in.text("after");
    if (query.after.find_first_not_of("0123456789") != std::string::npos) {
        in.fault("after", "after must be the after of an earlier event_list result, not " +
                              printable(query.after));
    }
    query.newest = in.flag("newest");
    if (in.has("from") && query.newest) in.fault("give either from or newest");
    if (in.has("from") && !query.after.empty()) in.fault("give either from or after");
    if (query.after.empty()) query.since_ms = in.has("from") ? moment_in(in, "from") : 0;
    query.max = call.number("max");
    query.wait = call.seconds("wait_seconds");
    if (const auto error = in.error()) return call.answer.refuse(*error);
    give_first_events(call.node, call.answer, query, 0);
}

const std::vector<Tool> event_tool_table{
    {"event_publish",
     "Publishes an event: a fact that any agent can read or subscribe to.",
     Tool::changes,
     publish_tool_event,
     "id",
     {{"type", "such as order.paid", Field::text, Field::required},
      {"data", "any JSON up to 1 MiB", Field::value},
      {"subject", "what it is about; events with one subject are handled in order"},
      {"id", "idempotency key: publishing the same type and id again has no effect"}},
     "type"},
    {"event_list",
     "Lists events, oldest first. Pass the returned after to get only newer ones.",
     Tool::reads,
     list_tool_events,
     "items:[(type id data:any age subject? agent?)] after more:bool",
     {{"type", "a type, or a pattern such as order.*; default all"},
      {"from", "start (default), now, or a time such as 10:00"},
      {"after", "cursor from the previous call"},
      {"newest", "newest first; after then gives older ones", Field::flag},
      ranged("max", "page size", {1, 200}, 20),
      wait_argument("how long to wait if there is none", 0)}},
};

}  // namespace

std::span<const Tool> event_tools() {
    return event_tool_table;
}

}  // namespace starling::cli
