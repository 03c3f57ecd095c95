#include "base/limits.hpp"
#include "cli/client/asking.hpp"
#include "cli/client/node_names.hpp"
#include "cli/client/values.hpp"
#include "cli/commands.hpp"
#include "cli/texts.hpp"
#include "server/common/json.hpp"
#include "server/common/moments.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/documents/fields.hpp"
#include "server/http/message.hpp"

#include <fmt/format.h>
#include <sys/random.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <functional>

namespace starling::cli {
namespace {

constexpr const char* task_path = "/v1/tasks";
constexpr const char* dead_path = "/v1/dead-letters";
constexpr Option skill_option{.name = "skill",
                              .value = "SKILL",
                              .help = "only tasks that need this skill",
                              .only_flag = true};

// A key of our own lets the same offer be asked after again.
std::string fresh_key() {
    std::array<std::uint64_t, 2> random{};
    static_cast<void>(::getrandom(random.data(), sizeof(random), 0));
    return fmt::format("cli-{:016x}{:016x}", random[0], random[1]);
}

// "1s..5m", or the first rest alone.
Result<void> add_backoff(const Invocation& call, Value::Map& body) {
    if (!call.has("backoff")) return {};
    const std::string text = call.text("backoff");
    const auto dots = text.find("..");
    const auto least = parse_duration(text.substr(0, dots));
    const auto most = dots == std::string::npos ? least : parse_duration(text.substr(dots + 2));
    if (!least || !most || *most < *least) {
        return failure(ErrorCode::invalid, "bad_option",
                       "--backoff: must be two durations such as 1s..5m",
                       "starling help task offer");
    }
    body["backoff_min_ms"] = std::int64_t{least->count()};
    if (dots != std::string::npos) body["backoff_max_ms"] = std::int64_t{most->count()};
    return {};
}

// The offer as the node wants it; fields not given are left out.
Result<Value::Map> offer_of(const Invocation& call) {
    auto payload = value_of_word(call, call.words[1], payload_options);
    if (!payload) return tl::unexpected(payload.error());
    Value::Map body{{"skill", call.words[0]},
                    {"payload", std::move(*payload)},
                    {"key", call.has("key") ? call.text("key") : fresh_key()},
                    {"agent", call.text("as")},
                    {"wait", call.has("wait")},
                    {"within", environment_value("STARLING_TASK_ID").value_or("")}};
    if (call.has("wait")) body["timeout_ms"] = timeout_value(call);
    for (const auto& [option, field] :
         {std::pair{"deadline", "deadline_ms"}, std::pair{"run-limit", "run_limit_ms"},
          std::pair{"estimate", "estimate_ms"}}) {
        auto duration = duration_of(call, option);
        if (!duration) return tl::unexpected(duration.error());
        body[field] = std::move(*duration);
    }
    const auto priority = call.number("priority", 0, 9);
    if (!priority) return tl::unexpected(priority.error());
    body["priority"] = static_cast<std::int64_t>(*priority);
    const auto attempts = call.number("attempts", 1, limits::task_failures);
    if (!attempts) return tl::unexpected(attempts.error());
    body["attempts"] = static_cast<std::int64_t>(*attempts);
    if (const auto added = add_backoff(call, body); !added) return tl::unexpected(added.error());
    return body;
}

Result<Exit> ended(const HttpClient& client, const Value& task, ValueForm form,
                   Terminal& terminal) {
    const std::string state = text_at(task, "state");
    if (state == "dead") {
        return failure(ErrorCode::failed, "dead_lettered",
                       fmt::format("task {} was given up: {}", text_at(task, "id"),
                                   printable(text_at(task, "why"))),
                       "starling dead requeue " + text_at(task, "id"), Changed::yes);
    }
    if (state == "cancelled") {
        return failure(ErrorCode::failed, "task_cancelled",
                       fmt::format("task {} was cancelled", text_at(task, "id")),
                       "starling task show " + text_at(task, "id"), Changed::yes);
    }
    print_value(map_of(task), at(task, "result"), form, terminal);
    if (terminal.format() == Format::text && form != ValueForm::raw) {
        terminal.note(fmt::format("task {} done by {}", text_at(task, "id"),
                                  brief_at(NodeNames(client).in(task), "winner")));
    }
    return Exit::ok;
}

Result<Exit> offer(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    auto body = offer_of(call);
    if (!body) return tl::unexpected(body.error());
    const std::string key = text_at(*body, "key");
    auto answer = client->post("/v1/tasks", Value(std::move(*body)));
    const auto may_go_on = [](const Error& error) {
        return error.changed == Changed::unknown || error.name == "timed_out";
    };
    if (!answer && may_go_on(answer.error())) {
        answer.error().hint = fmt::format(
            "it may go on; the same words with --key {} ask after it, starling task ls shows why "
            "it waits",
            printable(key));
    }
    if (answer && call.has("wait")) {
        return ended(*client, *answer, call.has("raw") ? ValueForm::raw : ValueForm::line,
                     terminal);
    }
    return print(answer, terminal,
                 [](const Value& task) { return text_at(task, "id") + "  acknowledged"; });
}

// Every task of a listing; `partial` when some custodians did not answer.
Result<Value::List> all_tasks(const Invocation& call, const HttpClient& client,
                              const std::string& path, bool& partial) {
    return all_pages(
        client,
        [&](const std::string& after) {
            return path + query_of({{"state", call.text("state")}, {"after", after}});
        },
        [&](const Value& page) { partial = partial || flag_at(page, "partial"); });
}

std::uint64_t now_ms() {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    return static_cast<std::uint64_t>(now / std::chrono::milliseconds(1));
}

Result<Value::List> all_dead_events(const HttpClient& client) {
    return all_pages(client, [](const std::string& after) {
        return "/v1/dead-events" + query_of({{"after", after}});
    });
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
    bool partial = false;
    auto items = all_tasks(call, *client, path, partial);
    if (!items) return tl::unexpected(items.error());
    const std::string skill = call.text("skill");
    if (!skill.empty()) {
        std::erase_if(*items, [&](const Value& task) { return text_at(task, "skill") != skill; });
    }
    if (partial) terminal.note("some custodians did not answer: tasks may be missing");
    Value::Map listing{{"items", std::move(*items)}, {"partial", partial}};
    if (path == dead_path && skill.empty()) {
        auto events = all_dead_events(*client);
        // A node of an earlier release has no such route, and no groups.
        if (!events && events.error().code != ErrorCode::not_found)
            return tl::unexpected(events.error());
        if (events && !events->empty() && call.format == Format::name) {
            // The names are input for dead show, requeue and drop, which take only tasks.
            terminal.note(
                fmt::format("-o name lists only tasks; see the dead events ({}) with -o "
                            "jsonl, and retry them with dead requeue GROUP --all",
                            events->size()));
        } else if (events && !events->empty()) {
            listing["events"] = std::move(*events);
        }
    }
    return print_named(*client, Value(std::move(listing)), terminal, listing_text);
}

// The id that begins with this word; what is no beginning of an id is left to the node.
Result<std::string> task_named(const Invocation& call, const HttpClient& client,
                               const std::string& path) {
    constexpr std::size_t digits = 32;
    const std::string& word = call.words[0];
    if (const std::size_t slash = word.find('/'); path == dead_path && slash != std::string::npos) {
        return failure(ErrorCode::invalid, "task_malformed",
                       printable(word) + " names a dead event, and this command takes a task id",
                       "requeue the dead events of the group: starling dead requeue --all " +
                           shell_word(printable(word.substr(0, slash))));
    }
    const bool is_beginning =
        word.size() < digits && word.find_first_not_of("0123456789abcdef") == std::string::npos;
    if (!is_beginning) return word;
    bool partial = false;
    const auto tasks = all_tasks(call, client, path, partial);
    if (!tasks) return tl::unexpected(tasks.error());
    std::vector<std::string> ids;
    for (const Value& task : *tasks) {
        if (text_at(task, "id").starts_with(word)) ids.push_back(text_at(task, "id"));
    }
    if (ids.size() == 1) return ids.front();
    if (ids.empty()) {
        return failure(ErrorCode::not_found, "task_not_found",
                       "no task that is kept has an id that begins with " + word,
                       "starling " + std::string(path == task_path ? "task" : "dead") + " ls");
    }
    return failure(ErrorCode::invalid, "task_malformed",
                   fmt::format("{} tasks have ids that begin with {}", ids.size(), word),
                   "give more of it: " + ids.front());
}

Result<Exit> task_ls(const Invocation& call, Terminal& terminal) {
    return list(call, terminal, task_path);
}

Result<Exit> dead_ls(const Invocation& call, Terminal& terminal) {
    return list(call, terminal, dead_path);
}

Result<Exit> show(const Invocation& call, Terminal& terminal, const std::string& path) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto id = task_named(call, *client, path);
    if (!id) return tl::unexpected(id.error());
    return print_named(*client, client->get(path + "/" + percent_encoded(*id)), terminal,
                       task_text);
}

Result<Exit> task_show(const Invocation& call, Terminal& terminal) {
    return show(call, terminal, task_path);
}

Result<Exit> dead_show(const Invocation& call, Terminal& terminal) {
    return show(call, terminal, dead_path);
}

Result<Exit> dead_requeue(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    if (call.has("all")) {
        const std::string group = "/v1/groups/" + percent_encoded(call.words[0]);
        return print(
            client->post(group + "/requeue", Value::Map{}), terminal, [](const Value& changed) {
                return fmt::format("{} events are handled again", number_at(changed, "events"));
            });
    }
    const auto id = task_named(call, *client, dead_path);
    if (!id) return tl::unexpected(id.error());
    const std::string target = fmt::format("{}/{}/requeue", dead_path, percent_encoded(*id));
    return print(client->post(target, Value::Map{}), terminal,
                 [](const Value& task) { return text_at(task, "id") + "  is tried again"; });
}

Result<Exit> dead_drop(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto id = task_named(call, *client, dead_path);
    if (!id) return tl::unexpected(id.error());
    const std::string target = fmt::format("{}/{}", dead_path, percent_encoded(*id));
    return print(client->remove(target, Value::Map{}), terminal,
                 [](const Value& task) { return text_at(task, "id") + "  dropped"; });
}

Result<Exit> cancel(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto id = task_named(call, *client, task_path);
    if (!id) return tl::unexpected(id.error());
    const auto answer = client->remove(fmt::format("{}/{}", task_path, percent_encoded(*id)),
                                       Value::Map{{"reason", call.text("reason")}});
    const auto exit = print_named(*client, answer, terminal, task_text);
    if (!exit) return exit;
    return text_at(*answer, "state") == "cancelled" ? Exit::ok : Exit::precondition;
}

const std::vector<Command> task_table{
    {.name = "task offer",
     .group = "work",
     .summary = "submit a task to the workers that have a skill",
     .usage = "SKILL PAYLOAD",
     .options = options_and(
         {{"key", "KEY", "idempotency key: the same key refers to the same task for 24 h"},
          {"wait", "", "wait for the result and print it; --timeout limits the wait"},
          {"raw", "", "print only the raw result, without a trailing newline"},
          {"deadline", "TIME", "dead-letter the task if it is unfinished after TIME"},
          {"run-limit", "TIME", "timeout for each attempt"},
          {"attempts", "N", "dead-letter the task after N failures, 1 to 32", "5"},
          {"backoff", "TIME..TIME", "delay between attempts, which grows with each failure"},
          {"priority", "0..9", "task priority; 9 is the highest", "0"},
          {"estimate", "TIME", "expected run time, used for bidding"},
          {"as", "AGENT", "the agent name to act as"}},
         payload_options),
     .examples = {"starling task offer upper '{\"text\":\"hello\"}' --wait",
                  "starling task offer render - --key job-17 --deadline 10m < job.json",
                  "starling task offer sync 7 --attempts 9 --backoff 1s..5m --run-limit 1h"},
     .notes = "PAYLOAD is parsed like the VALUE of starling set. Offering a key again returns the "
              "same result, or retries the task if it was dead-lettered. Exit code 7: the task was "
              "dead-lettered (see starling dead show); 1: it was cancelled; 5: the key belongs to "
              "a different task.",
     .run = offer},
    {.name = "task ls",
     .group = "work",
     .summary = "list tasks, newest first",
     .options = {{"state", "STATE", "waiting, open, awarded, running, done, dead or cancelled"},
                 skill_option},
     .examples = {"starling task ls --state waiting", "starling task ls --skill render",
                  "starling task ls -o jsonl"},
     .notes = "Commands that take a task id also accept a prefix of it.",
     .run = task_ls},
    {.name = "task show",
     .group = "work",
     .summary = "show a task with its attempts and result",
     .usage = "ID",
     .examples = {"starling task show 0f3a..."},
     .run = task_show},
    {.name = "task cancel",
     .group = "work",
     .summary = "cancel a task",
     .usage = "ID",
     .options = {{"reason", "TEXT", "a human-readable reason"}},
     .examples = {"starling task cancel 0f3a... --reason 'order withdrawn'"},
     .notes = "Exit code 5: the task had already ended.",
     .run = cancel},
    {.name = "dead ls",
     .group = "work",
     .summary = "list dead-lettered tasks and events, newest first",
     .options = {skill_option},
     .examples = {"starling dead ls", "starling dead ls -o name"},
     .notes = "With --json, events and their data are listed under `events`. Retry them with "
              "starling dead requeue GROUP --all. -o name lists only tasks.",
     .run = dead_ls},
    {.name = "dead show",
     .group = "work",
     .summary = "show a dead-lettered task with its payload and history",
     .usage = "ID",
     .examples = {"starling dead show 0f3a..."},
     .run = dead_show},
    {.name = "dead requeue",
     .group = "work",
     .summary = "retry a dead-lettered task with a full set of attempts",
     .usage = "ID",
     .options = {{"all", "", "treat ID as a consumer group and retry all events that it rejected"}},
     .examples = {"starling dead requeue 0f3a...", "starling dead requeue parse --all"},
     .notes = "To requeue all tasks: starling dead ls -o name | xargs -n1 starling dead requeue. "
              "Dead events are requeued by group, with --all.",
     .run = dead_requeue},
    {.name = "dead drop",
     .group = "work",
     .summary = "discard a dead-lettered task",
     .usage = "ID",
     .examples = {"starling dead drop 0f3a..."},
     .notes = "The task's key is retained. Offering it again retries the task.",
     .run = dead_drop},
    {.name = "dlq ls",
     .group = "work",
     .summary = "alias for dead ls",
     .examples = {"starling dlq ls"},
     .run = dead_ls},
    {.name = "dlq show",
     .group = "work",
     .summary = "alias for dead show",
     .usage = "ID",
     .examples = {"starling dlq show 0f3a..."},
     .run = dead_show},
};

}  // namespace

std::span<const Command> task_commands() {
    return task_table;
}

}  // namespace starling::cli
