// Filtered listings of tasks, the rule of a key, and the search (starling/listing.hpp).
#include "node/calls/listings.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include "server/routes/requests/read_into.hpp"

namespace starling::cli {
namespace {

constexpr std::uint64_t listed_tasks_page_max = 256;

void list_tasks(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const TaskQuery query{.after = in.text("after"),
                          .max = static_cast<std::uint32_t>(
                              in.number("max", listed_tasks_page_max, {1, listed_tasks_page_max})),
                          .newest = in.flag("newest"),
                          .counts = in.flag("counts"),
                          .states = all_named_in<TaskState>(in, "state"),
                          .skill = in.text("skill"),
                          .agent = in.text("agent"),
                          .node = in.text("node"),
                          .trace = in.text("trace"),
                          .text = in.text("q"),
                          .stuck = in.flag("stuck"),
                          .follows = in.text("follows"),
                          .diverged = in.flag("diverged")};
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.tasks(query), exchange, shown_document);
}

void get_key_rule(Node& node, const HttpRequest& request, const Exchange& exchange) {
    if (const auto error = Fields::of_query(request).error()) return exchange.fail(*error);
    answer_with(node.ask(calls::key_rule(path_rest(request, "/v1/rules/"))), exchange,
                shown_document);
}

void find_by_name(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string text = in.required("q");
    const auto max = static_cast<std::uint32_t>(in.number("max", 10, {1, 50}));
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::find(text, max)), exchange, shown_document);
}

const std::vector<Route> listing_route_table{
    {"GET",
     "/v1/tasks",
     needs(scope::read),
     "TaskPage",
     "lists tasks in the order of their ids or newest first, paginated",
     list_tasks,
     {{"after", "pagination cursor: the `last` of the previous page"},
      {"max", "maximum number of tasks per page", Field::number},
      {"newest", "list the most recently offered tasks first", Field::flag},
      {"counts", "count the tasks that pass the other filters by state", Field::flag},
      {"state",
       "waiting, open, awarded, running, done, dead or cancelled; separate several with commas"},
      {"skill", "only tasks that need this skill"},
      {"agent", "only tasks that this agent offered, runs or finished"},
      {"node", "only tasks that were offered, run or were finished at this node: a name or an id"},
      {"trace", "only tasks of this trace"},
      {"diverged", "only tasks that wait for an acceptance", Field::flag},
      {"stuck", "only tasks that hang, or wait for a lock, longer than `stuck_after`", Field::flag},
      {"follows", "only the subtasks and dependents of the task with this id or key"},
      {"q",
       "only tasks with this text in their skill, key, agents or node names, or at the start of "
       "their id or trace"}}},
    {"GET", "/v1/rules/{key}", needs(scope::read), "KeyRule",
     "returns the part of the policy that applies to a key or prefix", get_key_rule},
    {"GET",
     "/v1/find",
     needs(scope::read),
     "MatchList",
     "finds keys, tasks, agents, nodes, groups, open questions, limits and traces",
     find_by_name,
     {{"q", "a part of a name, or the start of an id", Field::text, Field::required},
      {"max", "maximum number of matches of each kind, up to 50 (default 10)", Field::number}}},
};

}  // namespace

void answer_with_prefixes(Node& node, const PrefixQuery& query, const Exchange& exchange) {
    answer_with(node.ask(calls::prefixes(query)), exchange, [](const PrefixPage& page) {
        Value::Map document =
            document_of(EntryPage{page.entries, page.more, page.as_of, page.last});
        document["prefixes"] = shown("prefixes", page.prefixes);
        return document;
    });
}

std::span<const Route> listing_routes() {
    return listing_route_table;
}

}  // namespace starling::cli
