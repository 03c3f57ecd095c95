// Commands that offer a task, ask for its bids, and wait for its end.
#include "base/limits.hpp"
#include "cli/bid_texts.hpp"
#include "cli/client/asking.hpp"
#include "cli/client/bid_options.hpp"
#include "cli/client/node_names.hpp"
#include "cli/client/retry_options.hpp"
#include "cli/client/values.hpp"
#include "cli/commands.hpp"
#include "cli/commands/tasks.hpp"
#include "cli/task_steps/step_client.hpp"
#include "features/output/commands.hpp"
#include "server/common/fresh_key.hpp"
#include "server/common/json.hpp"
#include "server/common/moments.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/http/lasting.hpp"
#include "server/http/message.hpp"
#include "server/http/server.hpp"
#include "server/http/traceparent.hpp"
#include <starling/task_step.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <optional>
#include <thread>

namespace starling::cli {
namespace {

constexpr auto explain_wait_after = std::chrono::seconds(3);
constexpr LastingStream::Clock::duration longest_poll = std::chrono::minutes(1);

constexpr Option raw_result_option{"raw", "",
                                   "print only the raw result, without a trailing newline"};
constexpr Option require_option{"require", "CONDITION",
                                "only workers whose labels and bid satisfy CONDITION"};
constexpr Option prefer_option{
    "prefer", "RULE", "cheapest, fastest, confident, reliable, or weights: cost=1,seconds=0.1"};
constexpr Option bid_within_option{"bid-within", "TIME",
                                   "how long to wait for bid functions, up to 30s (default 1s)"};

constexpr Option offer_flag(std::string_view name, std::string_view value, std::string_view help) {
    return {.name = name, .value = value, .help = help, .only_flag = true};
}

// The fields of a request that decide which worker wins.
Result<Value::Map> auction_of(const Invocation& call) {
    auto payload = value_of_word(call, call.words[1], payload_options);
    if (!payload) return tl::unexpected(payload.error());
    auto prefer = preference_of(call);
    if (!prefer) return tl::unexpected(prefer.error());
    auto bid_within = duration_of(call, "bid-within");
    if (!bid_within) return tl::unexpected(bid_within.error());
    if (*bid_within == Value(std::int64_t{0})) {
        return failure(ErrorCode::invalid, "duration_out_of_range",
                       "--bid-within is 0, so no bid function could answer",
                       "use 1ms to 30s, or omit it for the default of 1s");
    }
    return Value::Map{{"skill", call.words[0]},
                      {"payload", std::move(*payload)},
                      {"require", call.text("require")},
                      {"prefer", std::move(*prefer)},
                      {"bid_within_ms", std::move(*bid_within)},
                      {"agent", call.text("as")}};
}

Result<void> add_start_and_check(const Invocation& call, const HttpClient& client,
                                 Value::Map& body) {
    if (call.has("at")) {
        const auto now = std::chrono::system_clock::now().time_since_epoch();
        const auto start = parse_coming_moment(
            call.text("at"), static_cast<std::uint64_t>(now / std::chrono::milliseconds(1)));
        if (!start) {
            return failure(ErrorCode::invalid, "bad_option",
                           fmt::format("--at: must be a time such as {}", coming_moment_forms),
                           "starling help task offer");
        }
        body["at_ms"] = number_value(*start);
    }
    if (call.has("when") && !task_when(call.text("when"))) {
        return failure(ErrorCode::invalid, "bad_option", "--when: must be done, failed or ended",
                       "starling help task offer");
    }
    Value::List after;
    for (const std::string& word : call.texts("after")) {
        auto task = task_reference(word, client);
        if (!task) return tl::unexpected(task.error());
        after.emplace_back(std::move(*task));
    }
    if (!after.empty()) body["after"] = std::move(after);
    for (const char* option : {"when", "check"}) {
        if (call.has(option)) body[option] = call.text(option);
    }
    if (!call.has("order-key")) return {};
    if (call.text("order-key").empty()) {
        return failure(ErrorCode::invalid, "bad_option", "--order-key: must not be empty",
                       "starling help task offer");
    }
    body["order_key"] = call.text("order-key");
    return {};
}

// Without the key and the fields about waiting, which a subtask does not have.
Result<Value::Map> offer_of(const Invocation& call, const HttpClient& client) {
    auto auction = auction_of(call);
    if (!auction) return auction;
    Value::Map body = std::move(*auction);
    for (const auto& [option, field] :
         {std::pair{"within", "deadline_ms"}, std::pair{"run-limit", "run_limit_ms"},
          std::pair{"estimate", "estimate_ms"}}) {
        auto duration = duration_of(call, option);
        if (!duration) return tl::unexpected(duration.error());
        body[field] = std::move(*duration);
    }
    if (call.has("priority")) {
        const auto priority = call.number("priority", 0, 9);
        if (!priority) return tl::unexpected(priority.error());
        body["priority"] = static_cast<std::int64_t>(*priority);
    }
    const auto added =
        add_retries(call, body).and_then([&] { return add_start_and_check(call, client, body); });
    if (!added) return tl::unexpected(added.error());
    return body;
}

// Sends a request that has no deadline. A misspelt skill would look like a command that hangs, so
// it notes once why the task at `target` waits.
Result<Value> await_task_end(const HttpClient& client, const std::string& request,
                             const std::string& target, Terminal& terminal) {
    using Clock = HttpChannel::Clock;
    std::optional<Result<HttpReply>> reply;
    HttpChannel channel(client.path());
    channel.begin(
        request, [&](const Result<HttpReply>& answer) { reply = answer; },
        Clock::time_point::max());
    auto look_at = Clock::now() + explain_wait_after;
    while (!reply) {
        poll_once({&channel}, explain_wait_after);
        if (reply || Clock::now() < look_at) continue;
        const Value task = client.get(target).value_or(Value());
        const std::string state = text_at(task, "state");
        look_at = state == "open" ? Clock::now() : Clock::time_point::max();
        if (state != "waiting") continue;
        terminal.note(fmt::format("task {0} is waiting ({1}); starling task show {0} has details",
                                  text_at(task, "id"), printable(text_at(task, "why"))));
    }
    return document_of(*reply);
}

// The error of a task that has ended without a result.
std::optional<Error> task_end_error(const Value& task) {
    const std::string state = text_at(task, "state");
    const std::string id = text_at(task, "id");
    if (state == "dead") {
        return Error{
            ErrorCode::failed, "dead_lettered",
            fmt::format("task {} was dead-lettered: {}", id, printable(text_at(task, "why"))),
            "starling dead requeue " + id, Changed::yes};
    }
    if (state != "cancelled") return std::nullopt;
    return Error{ErrorCode::failed, "task_cancelled", fmt::format("task {} was cancelled", id),
                 "starling task show " + id, Changed::yes};
}

Result<Exit> print_task_end(const Invocation& call, const HttpClient& client, const Value& task,
                            Terminal& terminal) {
    if (const auto error = task_end_error(task)) return tl::unexpected(*error);
    const ValueForm form = call.has("raw") ? ValueForm::raw : ValueForm::line;
    print_value(map_of(task), at(task, "result"), form, terminal);
    if (terminal.format() == Format::text && form != ValueForm::raw) {
        terminal.note(fmt::format("task {} done by {}", text_at(task, "id"),
                                  worker_text(NodeNames(client).in(task), "winner")));
    }
    return Exit::ok;
}

Result<Exit> offer_subtask(const Invocation& call, Terminal& terminal) {
    auto steps = StepClient::open(terminal);
    if (!steps) return tl::unexpected(steps.error());
    const auto path = steps->node_path();
    if (!path) return tl::unexpected(path.error());
    auto body = offer_of(call, HttpClient(*path, call.timeout));
    if (!body) return tl::unexpected(body.error());
    const auto step =
        steps->wait({{"name", call.text("name")}, {"kind", "subtask"}, {"task", std::move(*body)}});
    if (!step) return tl::unexpected(step.error());
    Value::Map task = map_of(at(*step, "details"));
    if (auto error = task_end_error(task)) return tl::unexpected(std::move(*error));
    const Value& result = at(*step, "value");
    task["result"] = result;
    print_value(task, result, call.has("raw") ? ValueForm::raw : ValueForm::line, terminal);
    return Exit::ok;
}

// A handler repeats its offers when its event, message or task is delivered again.
std::string offer_source_of(const Invocation& call) {
    if (call.has("source") || !call.has("id")) return call.text("source");
    const auto variable = [](const char* name) { return environment_value(name).value_or(""); };
    const std::string step = variable("STARLING_STEP_CONTEXT");  // EPOCH;FAILURES;KEY
    if (!step.empty()) return step.substr(step.find(';', step.find(';') + 1) + 1);
    if (!variable("STARLING_EVENT_ID").empty())
        return variable("STARLING_EVENT_SOURCE") + ' ' + variable("STARLING_EVENT_ID");
    // Only an offer with a source learns that it has discarded steps.
    return variable("STARLING_TASK_ID").empty() ? fresh_key("cli") : variable("STARLING_TASK_ID");
}

Result<Value> await_task_result(const Invocation& call, const HttpClient& client,
                                const std::string& target, Terminal& terminal);

// The wait uses the task's id, because a repeated offer might reach another node.
Result<Value> offer_without_quorum(const Invocation& call, const HttpClient& client,
                                   Value::Map body, Terminal& terminal) {
    for (const char* field : {"wait", "timeout_ms"}) body.erase(field);
    if (!call.has("source")) body.erase("source");
    body["quorum"] = false;
    auto task = client.post("/v1/tasks", body);
    if (!task || !call.has("wait")) return task;
    return await_task_result(call, client, "/v1/tasks/" + text_at(*task, "id"), terminal);
}

Result<Exit> offer(const Invocation& call, Terminal& terminal) {
    if (call.has("name")) return offer_subtask(call, terminal);
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    auto body = offer_of(call, *client);
    if (!body) return tl::unexpected(body.error());
    // Inside a step, the node derives a missing key.
    const bool makes_key = !call.has("id") && process_step().empty();
    const std::string key = makes_key ? fresh_key("cli") : call.text("id");
    body->insert({{"key", key}, {"wait", call.has("wait")}});
    if (call.has("wait")) (*body)["within"] = environment_value("STARLING_TASK_ID").value_or("");
    if (call.has("wait") && call.timeout_given) (*body)["timeout_ms"] = timeout_value(call);
    const auto pin = RunLog::pin();  // a later run would offer another task
    if (call.has("if-dead")) (*body)["if_dead"] = call.text("if-dead");
    if (const auto source = offer_source_of(call); !source.empty()) (*body)["source"] = source;
    const auto send = [&] {
        if (call.has("no-quorum")) return offer_without_quorum(call, *client, *body, terminal);
        if (!call.has("wait") || call.timeout_given) return client->post("/v1/tasks", *body);
        return await_task_end(*client, http_request_text("POST", "/v1/tasks", json_text(*body)),
                              "/v1/tasks/" + percent_encoded(key), terminal);
    };
    auto answer = send();
    if (!answer && !key.empty() &&
        (answer.error().changed == Changed::unknown || answer.error().name == "timed_out")) {
        answer.error().hint = fmt::format(
            "the task may still run; repeat the command with --id {0} to get its "
            "result, or see starling task show {0}",
            shell_word(printable(key)));
    }
    if (answer && call.has("wait")) return print_task_end(call, *client, *answer, terminal);
    return print(answer, terminal,
                 [](const Value& task) { return text_at(task, "id") + "  acknowledged"; });
}

Result<Exit> task_quote(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto body = auction_of(call);
    if (!body) return tl::unexpected(body.error());
    const auto round = std::chrono::milliseconds(number_at(*body, "bid_within_ms"));
    const auto table = HttpClient(client->path(), call.timeout + round).post("/v1/bids", *body);
    return print_named(*client, table, terminal, [&](const Value& named) {
        const auto& bids = list_at(named, "items");
        return bids.empty() ? fmt::format("no worker has the skill {}\n", printable(call.words[0]))
                            : bids_text(bids, number_at(named, "omitted"));
    });
}

// A node that ends the connection may only be restarting, so it gets one timeout to return.
Result<Value> await_task_result(const Invocation& call, const HttpClient& client,
                                const std::string& target, Terminal& terminal) {
    using Clock = HttpChannel::Clock;
    const auto began = Clock::now();
    const std::string within = environment_value("STARLING_TASK_ID").value_or("");
    std::optional<Clock::time_point> returns_by;
    for (Pauses pauses;; std::this_thread::sleep_for(pauses.next())) {
        const auto sent = Clock::now();
        const auto left =
            std::max(call.timeout - std::chrono::floor<std::chrono::milliseconds>(sent - began),
                     std::chrono::milliseconds{1});
        const std::string limit = call.timeout_given ? std::to_string(left.count()) : "";
        const std::string path =
            target + "/result" + query_of({{"timeout_ms", limit}, {"within", within}});
        auto task = call.timeout_given ? client.get(path)
                                       : await_task_end(client, http_request_text("GET", path, {}),
                                                        target, terminal);
        if (task || !passes(task.error())) return task;
        const auto now = Clock::now();
        const std::string& name = task.error().name;
        const bool is_new_loss = (name == "connection_lost" || name == "node_closed") &&
                                 (!returns_by || now - sent > std::chrono::seconds{1});
        if (is_new_loss) returns_by = (call.timeout_given ? began : now) + call.timeout;
        if (now >= returns_by.value_or(now)) return task;
    }
}

Result<Exit> task_result(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto target = task_target(call, *client);
    if (!target) return tl::unexpected(target.error());
    const auto task = await_task_result(call, *client, *target, terminal);
    if (!task) return tl::unexpected(task.error());
    return print_task_end(call, *client, *task, terminal);
}

// "running  ann at dev-2  half way"
std::string task_change_text(const Value& task) {
    std::string text = text_at(task, "state");
    if (!text_at(task, "winner").empty()) text += "  " + worker_text(task, "winner");
    const std::string detail = text_at(task, text_at(task, "note").empty() ? "why" : "note");
    return detail.empty() || detail == text_at(task, "state") ? text
                                                              : text + "  " + printable(detail);
}

Error watch_timed_out(const Invocation& call) {
    const std::string task = printable(call.words[0]);
    return {
        ErrorCode::unknown, "timed_out",
        fmt::format("task {} has not ended within {} ms", task, call.timeout.count()),
        fmt::format("the task continues; starling task show {} shows its state", shell_word(task)),
        Changed::no};
}

Result<Exit> task_watch(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    if (call.has("chunks") || call.has("subtasks")) {
        const auto ended = print_task_output(call, *client, terminal);
        if (ended.value_or(false)) return Exit::ok;
        return tl::unexpected(ended ? watch_timed_out(call) : ended.error());
    }
    const auto target = task_target(call, *client);
    if (!target) return tl::unexpected(target.error());
    NodeNames names(*client);
    std::optional<Error> error;
    bool has_ended = false;
    const auto take = [&](std::string_view event, const Value& task) {
        if (event == "error") error = error_of_problem(json_text(task));
        if (event != "task") return;
        terminal.item(map_of(task), [&] { return task_change_text(names.in(task)); });
        error = task_end_error(task);
        has_ended = text_at(task, "state") == "done" || !terminal.has_reader();
    };
    LastingStream stream(client->path(), *target + "/watch", call.timeout,
                         LastingStream::Lasts::over_restarts,
                         {.take = take, .ended = [&](const Error& why) { error = why; }});
    stream.open();
    using Clock = LastingStream::Clock;
    const auto until = call.timeout_given ? Clock::now() + call.timeout : Clock::time_point::max();
    while (!has_ended && !error) {
        const auto now = Clock::now();
        if (now >= until) return tl::unexpected(watch_timed_out(call));
        const auto due = std::clamp(std::min(until, stream.due()), now, now + longest_poll);
        poll_once({&stream.wire()}, std::chrono::ceil<std::chrono::milliseconds>(due - now));
        stream.turn(Clock::now());
    }
    if (error) return tl::unexpected(*error);
    return Exit::ok;
}

const std::vector<Command> offer_table{
    {.name = "task offer",
     .group = "work",
     .summary = "submit a task to the workers that have a skill",
     .usage = "SKILL PAYLOAD",
     .options = options_and(
         {{.name = "id",
           .value = "ID",
           .help = "idempotency key: the same ID refers to the same task for 24 h",
           .only_flag = true},
          {"wait", "", "wait for the result and print it; only --timeout limits the wait"},
          {.name = "within",
           .value = "TIME",
           .help = "dead-letter the task if it is unfinished after TIME",
           .only_flag = true},
          {"run-limit", "TIME", "timeout for each attempt"},
          {"attempts", "N",
           "dead-letter the task after N failures, 1 to 32 (default: the skill's, or 5)"},
          {"retry-for", "TIME", "retry until TIME after the first failure"},
          {"priority", "0..9", "9 is the highest (default 0, or with --name the parent's)"},
          offer_flag("if-dead", "restart|resume|keep",
                     "if ID names a dead letter (default: keep if it has steps)"),
          offer_flag("source", "TEXT", "an offer that repeats TEXT removes no steps"),
          offer_flag("no-quorum", "",
                     "store the task only at this node, so that it runs alone too"),
          raw_result_option,
          offer_flag("name", "NAME",
                     "in a task: offer a subtask as the step NAME, and wait for it"),
          offer_flag("at", "TIME", "start no earlier than TIME, such as 10:00, or 5m for in 5m"),
          {.name = "after",
           .value = "ID",
           .help = "start only after this task has ended",
           .repeats = true,
           .only_flag = true},
          offer_flag("when", "done|failed|ended", "with --after: how they must end (default done)"),
          offer_flag("check", "SKILL", "another agent with SKILL must accept the result"),
          offer_flag("order-key", "KEY", "run one at a time with the other tasks of KEY, in order"),
          require_option,
          prefer_option,
          bid_within_option,
          {"backoff", "TIME..TIME", "delay between attempts, which grows with each failure"},
          {"estimate", "TIME", "expected run time, used for bidding"},
          {"as", "AGENT", "the agent name to act as"}},
         payload_options),
     .examples = {"starling task offer upper '{\"text\":\"hello\"}' --wait",
                  "starling task offer render - --id job-17 --within 10m < job.json",
                  "starling task offer sync 7 --attempts 9 --backoff 1s..5m --run-limit 1h",
                  "starling task offer ocr scan.png --require '.gpu >= 16' --prefer fastest",
                  "starling task offer link null --id link --after compile-a --after compile-b",
                  "starling task offer write owls --at 2027-03-27T12:00:00Z --check review",
                  "starling task offer pack item-1 --name pack-1"},
     .notes =
         "PAYLOAD is parsed like the VALUE of starling set. Offering a key again returns the "
         "same result, or retries the task if it was dead-lettered. Exit code 7: the task was "
         "dead-lettered (see starling dead show); 1: it was cancelled; 5: the key belongs to "
         "a different task. The tasks in --after must exist. With --when done, the task is "
         "dead-lettered unless all of them succeed; with failed, it runs only if one does not. "
         "With --name, every run of a program of starling run gets the same subtask, and is "
         "suspended as in starling task sleep. The subtask is cancelled when its parent ends.",
     .run = offer},
    {.name = "task quote",
     .group = "work",
     .summary = "collect the bids for a task without offering it",
     .usage = "SKILL PAYLOAD",
     .options = options_and({require_option,
                             prefer_option,
                             bid_within_option,
                             {"as", "AGENT", "the agent name to act as"}},
                            payload_options),
     .examples = {"starling task quote translate 'Guten Tag'",
                  "starling task quote ocr scan.png --prefer cost=1,seconds=0.1"},
     .notes = "The worker that would get the task has the outcome won. A quote reserves nothing.",
     .run = task_quote},
    {.name = "task result",
     .group = "work",
     .summary = "wait for a task to end and print its result",
     .usage = "ID",
     .options = {raw_result_option},
     .examples = {"starling task result job-17", "starling task result 0f3a... --timeout 1m"},
     .notes = "Without --timeout it waits until the task ends. Exit code 7: the task was "
              "dead-lettered; 1: it was cancelled.",
     .run = task_result},
    {.name = "task watch",
     .group = "work",
     .summary = "print a task's state and progress notes until it ends",
     .usage = "ID",
     .options = {{"chunks", "", "print the output that its handler emits, from the start"},
                 {"subtasks", "", "as --chunks, with the output and questions of its subtasks"}},
     .examples = {"starling task watch job-17", "starling task watch answer-17 --chunks",
                  "starling task watch report-17 --subtasks"},
     .notes = "Without --timeout it runs until the task ends. Exit code 7: the task was "
              "dead-lettered; 1: it was cancelled, or --chunks has written text to a pipe or a "
              "file that the task then took back.",
     .run = task_watch},
};

}  // namespace

std::span<const Command> offer_commands() {
    return offer_table;
}

}  // namespace starling::cli
