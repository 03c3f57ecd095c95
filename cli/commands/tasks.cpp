#include "cli/commands/tasks.hpp"

#include "cli/bid_texts.hpp"
#include "cli/client/asking.hpp"
#include "cli/client/node_names.hpp"
#include "cli/commands.hpp"
#include "cli/commands/dead_events.hpp"
#include "cli/task_steps/inspection.hpp"
#include "cli/texts.hpp"
#include "server/common/json.hpp"
#include "server/common/moments.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/documents/fields.hpp"
#include "server/http/message.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <optional>

namespace starling::cli {
namespace {

constexpr const char* task_path = "/v1/tasks";
constexpr const char* dead_path = "/v1/dead-letters";
constexpr Option skill_option{.name = "skill",
                              .value = "SKILL",
                              .help = "only tasks that need this skill",
                              .only_flag = true};

// Every task of a listing; `partial` when some custodians did not answer.
Result<Value::List> all_tasks(const QueryFields& filters, const HttpClient& client,
                              const std::string& path, bool& partial) {
    return all_pages(
        client,
        [&](const std::string& after) {
            return path + task_query(filters, {{"after", after}});
        },
        [&](const Value& page) { partial = partial || flag_at(page, "partial"); });
}

// The newest tasks, up to --limit.
Result<Value::List> newest_tasks(const Invocation& call, const QueryFields& filters,
                                 const HttpClient& client, bool& partial) {
    constexpr std::uint64_t page_max = 256;
    const auto most = call.number("limit", 1, INT64_MAX);
    if (!most) return tl::unexpected(most.error());
    Value::List tasks;
    for (std::optional<std::string> after = ""; after && tasks.size() < *most;) {
        const std::string max = std::to_string(std::min(page_max, *most - tasks.size()));
        const auto page = client.get(
            task_path + task_query(filters, {{"newest", "true"}, {"max", max}, {"after", *after}}));
        if (!page) return tl::unexpected(page.error());
        const auto& items = list_at(*page, "items");
        tasks.insert(tasks.end(), items.begin(), items.end());
        partial = partial || flag_at(*page, "partial");
        auto next = next_cursor(*page);
        if (!next) return tl::unexpected(next.error());
        after = std::move(*next);
    }
    return tasks;
}

std::uint64_t now_ms() {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    return static_cast<std::uint64_t>(now / std::chrono::milliseconds(1));
}

// Tasks, and below them the events that groups rejected.
std::string listing_text(const Value& listing) {
    const auto& tasks = list_at(listing, "items");
    Value::List events = list_at(listing, "events");
    if (events.empty()) return tasks_text(tasks, now_ms());
    std::ranges::stable_sort(events, std::greater(), [now = now_ms()](const Value& item) {
        const std::string time = text_at(at(item, "event"), "time");
        const auto ms = ms_since_1970(time);
        return ms ? *ms : parse_moment(time, now).value_or(now);
    });
    std::vector<std::vector<std::string>> rows{
        {"GROUP", "TYPE", "SOURCE", "ID", "SUBJECT", "REASON"}};
    for (const Value& each : events) {
        const Value& event = at(each, "event");
        rows.push_back({printable(text_at(each, "group")), printable(text_at(event, "type")),
                        printable(text_at(event, "source")), printable(text_at(event, "id")),
                        printable(text_at(event, "subject")), printable(text_at(each, "reason"))});
    }
    return (tasks.empty() ? "" : tasks_text(tasks, now_ms()) + '\n') + table_text(rows);
}

Result<Exit> list(const Invocation& call, Terminal& terminal, const std::string& path) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto filters = path == task_path ? task_filters(call, *client) : QueryFields();
    if (!filters) return tl::unexpected(filters.error());
    bool partial = false;
    auto items = call.has("limit") ? newest_tasks(call, *filters, *client, partial)
                                   : all_tasks(*filters, *client, path, partial);
    if (!items) return tl::unexpected(items.error());
    const std::string skill = call.text("skill");
    if (path == dead_path && !skill.empty()) {
        std::erase_if(*items, [&](const Value& task) { return text_at(task, "skill") != skill; });
    }
    if (path == dead_path) {  // so that a requeue of them all keeps each conversation's order
        std::ranges::stable_sort(*items, {}, [](const Value& task) {
            return ms_since_1970(text_at(task, "offered_at")).value_or(0);
        });
    }
    if (partial) terminal.note("some task replicas did not respond: tasks may be missing");
    Value::Map listing{{"items", std::move(*items)}, {"partial", partial}};
    if (path == dead_path && skill.empty()) {
        auto events = all_dead_events(*client);
        if (!events) return tl::unexpected(events.error());
        if (!events->empty() && call.format == Format::name) {
            terminal.note(
                fmt::format("-o name lists only tasks; see the dead events ({}) with -o "
                            "jsonl, and retry them with dead requeue GROUP --all",
                            events->size()));
        } else if (!events->empty()) {
            listing["events"] = std::move(*events);
        }
    }
    return print_named(*client, Value(std::move(listing)), terminal, listing_text);
}

// The task that a key, an id or the beginning of an id names. The node resolves the first two.
Result<std::string> task_named(const std::string& word, const HttpClient& client,
                               const std::string& path) {
    constexpr std::size_t digits = 32;
    const std::size_t slash = path == dead_path ? word.find('/') : std::string::npos;
    const bool is_beginning =
        word.size() < digits && word.find_first_not_of("0123456789abcdef") == std::string::npos;
    if (!is_beginning && slash == std::string::npos) return word;
    const auto keyed = client.get(fmt::format("{}/{}", task_path, percent_encoded(word)));
    if (keyed && !word.empty()) return path == task_path ? word : text_at(*keyed, "id");
    if (slash != std::string::npos) {
        return failure(ErrorCode::not_found, "task_not_found",
                       "no task has the key " + printable(word) + ", and there is no group " +
                           printable(word.substr(0, slash)),
                       "list the dead letters with starling dead ls");
    }
    bool partial = false;
    const auto tasks = all_tasks({}, client, path, partial);
    if (!tasks) return tl::unexpected(tasks.error());
    std::vector<std::string> ids;
    for (const Value& task : *tasks) {
        if (text_at(task, "id").starts_with(word)) ids.push_back(text_at(task, "id"));
    }
    if (ids.size() == 1) return ids.front();
    if (ids.empty() && !keyed && keyed.error().name == "task_not_found") {
        Error error = keyed.error();  // it names the members that are offline
        error.message =
            "no listed task has an id that begins with " + word + ", and " + error.message;
        return tl::unexpected(std::move(error));
    }
    if (ids.empty()) {
        return failure(ErrorCode::not_found, "task_not_found",
                       "no task has the key " + word + " or an id that begins with it",
                       "starling " + std::string(path == task_path ? "task" : "dead") + " ls");
    }
    return failure(ErrorCode::invalid, "task_malformed",
                   fmt::format("{} tasks have ids that begin with {}", ids.size(), word),
                   "pass a longer prefix: " + ids.front());
}

Result<Exit> task_ls(const Invocation& call, Terminal& terminal) {
    return list(call, terminal, task_path);
}

Result<Exit> dead_ls(const Invocation& call, Terminal& terminal) {
    return list(call, terminal, dead_path);
}

// A subtask is a step or a wait of its parent, unless the parent ended before it. Other tasks cost
// no second request.
bool may_have_subtasks(const Value& task) {
    const std::string state = text_at(task, "state");
    if (text_at(task, "key").empty()) return false;
    return number_at(task, "step_count") > 0 || !list_at(task, "waits").empty() ||
           state == "dead" || state == "cancelled";
}

Value with_subtasks(const Value& task, const HttpClient& client) {
    if (!may_have_subtasks(task)) return task;
    const std::string id = text_at(task, "id");
    bool partial = flag_at(task, "partial");
    const auto followers = all_tasks({{"follows", id}}, client, task_path, partial);
    Value::List subtasks;
    for (const Value& each : followers.value_or(Value::List())) {
        if (text_at(each, "parent") != id) continue;
        Value::Map brief;
        for (const char* field : {"id", "skill", "state", "why"}) brief[field] = at(each, field);
        subtasks.emplace_back(std::move(brief));
    }
    Value::Map document = map_of(task);
    if (!subtasks.empty()) document["subtasks"] = std::move(subtasks);
    document["partial"] = partial || !followers;
    return document;
}

Result<Exit> show(const Invocation& call, Terminal& terminal, const std::string& path) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto id = task_named(call.words[0], *client, path);
    if (!id) return tl::unexpected(id.error());
    const auto task = client->get(path + "/" + percent_encoded(*id));
    if (!task) return tl::unexpected(task.error());
    if (call.has("step")) return print_step_of(text_at(*task, "id"), call, *client, terminal);
    const Value whole = with_task_cost(with_subtasks(*task, *client), *client, terminal);
    return print_named(*client, whole, terminal, task_text);
}

Result<Exit> task_show(const Invocation& call, Terminal& terminal) {
    return show(call, terminal, task_path);
}

Result<Exit> task_bids(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto target = task_target(call, *client);
    if (!target) return tl::unexpected(target.error());
    const auto task = client->get(*target);
    if (!task) return tl::unexpected(task.error());
    const Value table = Value::Map{{"items", list_at(*task, "bids")},
                                   {"omitted", number_at(*task, "bids_omitted")}};
    return print_named(*client, table, terminal, [&](const Value& named) -> std::string {
        const auto& bids = list_at(named, "items");
        if (!bids.empty()) return bids_text(bids, number_at(named, "omitted"));
        if (text_at(*task, "winner").empty()) {
            return fmt::format("no bids: the task is {} ({})\n", text_at(*task, "state"),
                               printable(text_at(*task, "why")));
        }
        return "no bids: the workers do not bid and the task has no --require or --prefer, so "
               "it was assigned by load\n";
    });
}

Result<Exit> dead_show(const Invocation& call, Terminal& terminal) {
    if (call.has("step")) return show(call, terminal, dead_path);
    if (auto exit = run_on_dead_event(DeadEventAction::show, call, terminal)) return *exit;
    return show(call, terminal, dead_path);
}

bool has_group(const HttpClient& client, const std::string& name) {
    const auto groups = client.get("/v1/groups");
    const auto is_named = [&](const Value& each) { return text_at(each, "group") == name; };
    return groups && std::ranges::any_of(list_at(*groups, "items"), is_named);
}

std::string requeued_graph_text(const Value& requeued) {
    const auto& tasks = list_at(requeued, "tasks");
    std::string text;
    for (const Value& each : tasks) {
        if (const auto* id = each.as<std::string>()) text += *id + "  requeued\n";
    }
    const auto more = number_at(requeued, "count") - static_cast<std::int64_t>(tasks.size());
    return more > 0 ? text + fmt::format("and {} more\n", more) : text;
}

Value::Map requeue_body(const Invocation& call) {
    Value::Map body;
    if (call.has("from-step")) body["from_step"] = call.text("from-step");
    return body;
}

Result<Exit> requeue_graph(const Invocation& call, const HttpClient& client, Terminal& terminal) {
    const std::string& word = call.words[0];  // with a slash it is a key, never a dead event
    const auto id =
        word.find('/') == std::string::npos ? task_named(word, client, dead_path) : word;
    if (!id) return tl::unexpected(id.error());
    const auto requeued = client.post(
        fmt::format("{}/{}/requeue-graph", dead_path, percent_encoded(*id)), requeue_body(call));
    if (!requeued || call.format != Format::name) {
        return print(requeued, terminal, requeued_graph_text);
    }
    for (const Value& each : list_at(*requeued, "tasks")) terminal.item({{"id", each}}, {});
    return Exit::ok;
}

Result<Exit> dead_requeue(const Invocation& call, Terminal& terminal) {
    if (call.has("from-step") && call.text("from-step").empty()) {
        return failure(ErrorCode::invalid, "bad_option", "--from-step: must not be empty",
                       "starling dead show ID lists the steps");
    }
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    if (call.has("all")) {
        const std::string group = "/v1/groups/" + percent_encoded(call.words[0]);
        return print(
            client->post(group + "/requeue", Value::Map{}), terminal, [](const Value& changed) {
                return fmt::format("{} events will be redelivered", number_at(changed, "events"));
            });
    }
    if (call.has("dependents")) return requeue_graph(call, *client, terminal);
    if (requeue_body(call).empty()) {
        if (auto exit = run_on_dead_event(DeadEventAction::requeue, call, terminal)) return *exit;
    }
    const auto id = task_named(call.words[0], *client, dead_path);
    if (!id) return tl::unexpected(id.error());
    const std::string target = fmt::format("{}/{}/requeue", dead_path, percent_encoded(*id));
    const auto requeued = client->post(target, requeue_body(call));
    if (!requeued && requeued.error().name == "task_not_found" && has_group(*client, *id)) {
        return failure(ErrorCode::not_found, "task_not_found",
                       printable(*id) + " is a consumer group, not a task",
                       "add --all to requeue all its dead letters, or name one as GROUP/EVENT_ID");
    }
    return print(requeued, terminal,
                 [](const Value& task) { return text_at(task, "id") + "  requeued"; });
}

Result<Exit> dead_drop(const Invocation& call, Terminal& terminal) {
    if (auto exit = run_on_dead_event(DeadEventAction::drop, call, terminal)) return *exit;
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto id = task_named(call.words[0], *client, dead_path);
    if (!id) return tl::unexpected(id.error());
    const std::string target = fmt::format("{}/{}", dead_path, percent_encoded(*id));
    return print(client->remove(target, Value::Map{}), terminal,
                 [](const Value& task) { return text_at(task, "id") + "  dropped"; });
}

Result<Exit> cancel(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto id = task_named(call.words[0], *client, task_path);
    if (!id) return tl::unexpected(id.error());
    Value::Map fields{{"reason", call.text("reason")}};
    if (call.has("as")) fields["agent"] = call.text("as");
    const auto answer =
        client->remove(fmt::format("{}/{}", task_path, percent_encoded(*id)), std::move(fields));
    const auto exit = print_named(*client, answer, terminal, task_text);
    if (!exit) return exit;
    return text_at(*answer, "state") == "cancelled" ? Exit::ok : Exit::precondition;
}

const std::vector<Command> task_table{
    {.name = "task ls",
     .group = "work",
     .summary = "list tasks, newest first",
     .options = task_filters_and(
         {{"state", "STATE",
           "waiting, open, awarded, running, done, dead or cancelled; several with commas"},
          {"limit", "N", "show only the newest N tasks (default all)"}}),
     .examples = {"starling task ls --state waiting", "starling task ls --skill render",
                  "starling task ls --agent pricing --limit 20", "starling task ls -o jsonl",
                  "starling task ls --stuck", "starling task ls --follows job-17"},
     .notes = "Commands that take a task id also accept a prefix of it, or the task's key.",
     .run = task_ls},
    {.name = "task show",
     .group = "work",
     .summary = "show a task with its runs, steps, waits, bids, result and cost",
     .usage = "ID",
     .options = shown_step_options(),
     .examples = {"starling task show 0f3a...", "starling task show job-17 --step quote"},
     .run = task_show},
    {.name = "task bids",
     .group = "work",
     .summary = "show why a worker won a task, or why the task waits",
     .usage = "ID",
     .examples = {"starling task bids 0f3a...", "starling task bids job-17 -o jsonl"},
     .notes = "It lists the latest round of bids, best first. The lowest score wins. An outcome is "
              "won, lost, declined, failed, late, busy, unmatched or breaker_open. To see the bids "
              "without offering a task, use starling task quote.",
     .run = task_bids},
    {.name = "task cancel",
     .group = "work",
     .summary = "cancel a task",
     .usage = "ID",
     .options = {{"reason", "TEXT", "a human-readable reason"},
                 {"as", "AGENT", "the agent name to act as"}},
     .examples = {"starling task cancel 0f3a... --reason 'order withdrawn'"},
     .notes = "Exit code 5: the task had already ended.",
     .run = cancel},
    {.name = "dead ls",
     .group = "work",
     .summary = "list dead-lettered tasks and events, newest first",
     .options = {skill_option},
     .examples = {"starling dead ls", "starling dead ls -o name"},
     .notes = "With --json, events and their data are listed under `events`. Retry them with "
              "starling dead requeue GROUP --all. -o name lists only tasks. Formats other than the "
              "table list the oldest task first, which is the order in which to requeue them.",
     .run = dead_ls},
    {.name = "dead show",
     .group = "work",
     .summary = "show a dead-lettered task with its history, or a dead event",
     .usage = "ID",
     .options = shown_step_options(),
     .examples = {"starling dead show 0f3a...", "starling dead show parse/line-17"},
     .notes = "It names the step that failed, and prints the traceback. "
              "A dead event is named GROUP/EVENT_ID.",
     .run = dead_show},
    {.name = "dead requeue",
     .group = "work",
     .summary = "retry a dead-lettered task or event with a full set of attempts",
     .usage = "ID",
     .options = {{"all", "", "treat ID as a consumer group and retry all events that it rejected"},
                 {.name = "dependents",
                  .value = "",
                  .help = "also retry the tasks that were dead-lettered because they depend on it",
                  .only_flag = true},
                 {.name = "from-step",
                  .value = "NAME",
                  .help = "forget this step or wait and all that began later, and run them again",
                  .only_flag = true}},
     .examples = {"starling dead requeue 0f3a...", "starling dead requeue parse/line-17",
                  "starling dead requeue parse --all", "starling dead requeue link --dependents",
                  "starling dead requeue job-17 --from-step quote"},
     .notes = "To requeue all tasks: starling dead ls -o name | xargs -n1 starling dead requeue. "
              "A task keeps its steps. Those that --from-step forgets get new idempotency keys, so "
              "their effects happen again. A dead event is named GROUP/EVENT_ID.",
     .run = dead_requeue},
    {.name = "dead drop",
     .group = "work",
     .summary = "discard a dead-lettered task or event",
     .usage = "ID",
     .examples = {"starling dead drop 0f3a...", "starling dead drop parse/line-17"},
     .notes = "The task's key is retained. Offering it again retries the task. A dead event is "
              "named GROUP/EVENT_ID.",
     .run = dead_drop},
};

}  // namespace

std::vector<Option> task_filters_and(std::vector<Option> options) {
    const auto filter = [](std::string_view name, std::string_view value, std::string_view help) {
        return Option{.name = name, .value = value, .help = help, .only_flag = true};
    };
    options.insert(
        options.end(),
        {skill_option, filter("agent", "AGENT", "only tasks that this agent offered or won"),
         filter("at", "NODE", "only tasks that were offered or won at this node"),
         filter("trace", "ID", "only tasks of this trace"),
         filter("match", "TEXT", "only tasks with this text in their skill, key, agents or nodes"),
         filter("stuck", "", "only tasks that hang, or wait for a lock, longer than stuck_after"),
         filter("diverged", "", "only tasks that wait for an acceptance"),
         filter("follows", "ID", "only the subtasks and dependents of this task")});
    return options;
}

Result<QueryFields> task_filters(const Invocation& call, const HttpClient& client) {
    const auto followed =
        call.has("follows") ? task_reference(call.text("follows"), client) : std::string();
    if (!followed) return tl::unexpected(followed.error());
    return QueryFields{{"state", call.text("state")},
                       {"skill", call.text("skill")},
                       {"agent", call.text("agent")},
                       {"node", call.text("at")},
                       {"trace", call.text("trace")},
                       {"q", call.text("match")},
                       {"stuck", call.has("stuck") ? "true" : ""},
                       {"diverged", call.has("diverged") ? "true" : ""},
                       {"follows", *followed}};
}

std::string task_query(QueryFields filters, const QueryFields& more) {
    filters.insert(filters.end(), more.begin(), more.end());
    return query_of(filters);
}

Result<std::string> task_reference(const std::string& word, const HttpClient& client) {
    // An unset shell variable must not select a task.
    if (word.empty()) {
        return failure(ErrorCode::invalid, "task_malformed", "the id or key of a task is empty",
                       "starling task ls shows the ids");
    }
    return task_named(word, client, task_path);
}

Result<std::string> task_target(const Invocation& call, const HttpClient& client) {
    return task_named(call.words[0], client, task_path).map([](const std::string& id) {
        return fmt::format("{}/{}", task_path, percent_encoded(id));
    });
}

std::span<const Command> task_commands() {
    return task_table;
}

}  // namespace starling::cli
