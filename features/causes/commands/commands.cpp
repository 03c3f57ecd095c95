// starling why, map, trace and audit verify: the causes of what happened in the mesh.
#include "cli/commands.hpp"

#include "cli/causes/traces.hpp"
#include "cli/client/asking.hpp"
#include "cli/commands/tasks.hpp"
#include "cli/task_steps/inspection.hpp"
#include "cli/task_steps/texts.hpp"
#include "cli/terminal.hpp"
#include "features/causes/commands/collector.hpp"
#include "features/causes/commands/texts.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/documents/otlp.hpp"
#include "server/http/message.hpp"

#include <fmt/format.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <utility>

namespace starling::cli {
namespace {

// 0 if standard output is not a terminal.
std::size_t story_columns() {
    winsize size{};
    return ::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 ? size.ws_col : 0U;
}

// Listings show the beginning of a task's id, whereas steps have the whole id.
bool may_begin_task_id(const std::string& word) {
    constexpr std::size_t digits_min = 4;
    constexpr std::size_t digits = 32;
    return word.size() >= digits_min && word.size() < digits &&
           word.find_first_not_of("0123456789abcdef") == std::string::npos;
}

Result<Value> explanation_for(const Invocation& call) {
    constexpr std::uint64_t steps_max = 1000;
    const auto most = call.number("max", 1, steps_max);
    if (!most) return tl::unexpected(most.error());
    if (call.words[0].empty()) {
        return failure(ErrorCode::invalid, "missing_argument", "the thing to explain is empty",
                       "pass a key, or the id of a task, an event or a trace");
    }
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const std::string query =
        query_of({{"version", call.text("of-version")}, {"limit", std::to_string(*most)}});
    auto story = client->get("/v1/why/" + percent_encoded(call.words[0]) + query);
    if (!story || !may_begin_task_id(call.words[0])) return story;
    if (!list_at(*story, "items").empty()) return story;
    const auto task = task_target(call, *client);
    if (task) return client->get("/v1/why" + task->substr(task->rfind('/')) + query);
    if (task.error().name == "task_malformed") return tl::unexpected(task.error());
    return story;
}

// The story as an OTLP/JSON request. That format cannot say that steps are missing, so notes do.
std::string exported_story(const Value& story, Terminal& terminal) {
    if (flag_at(story, "truncated")) {
        terminal.note("warning: the story has more steps than these spans; raise --max");
    }
    if (!list_at(story, "unanswered").empty()) {
        terminal.note(
            "warning: spans may be missing, because a member did not respond; "
            "run the command without --otlp to see which");
    }
    return json_text(otlp_document(story));
}

Result<Exit> send_story(const Invocation& call, Terminal& terminal) {
    const auto collector = Collector::at_url(call.text("collector"));
    if (!collector) return tl::unexpected(collector.error());
    const auto story = explanation_for(call);
    if (!story) return tl::unexpected(story.error());
    const auto sent = collector->send(exported_story(*story, terminal), call.timeout);
    if (!sent) return tl::unexpected(sent.error());
    const auto spans = static_cast<std::int64_t>(list_at(*story, "items").size());
    Value::Map document{{"collector", collector->address},
                        {"spans", spans},
                        {"truncated", flag_at(*story, "truncated")}};
    terminal.result(std::move(document), [&] {
        return fmt::format("the collector at {} accepted {} span{}", collector->address, spans,
                           spans == 1 ? "" : "s");
    });
    return Exit::ok;
}

Result<Exit> run_why(const Invocation& call, Terminal& terminal) {
    if (!call.has("otlp")) {
        const auto story = explanation_for(call);
        if (!story) return tl::unexpected(story.error());
        const auto client = client_for(call);
        if (!client) return tl::unexpected(client.error());
        return print(with_task_steps(*story, *client, terminal), terminal, [](const Value& whole) {
            return story_text(whole, story_columns()) + story_tasks_text(whole);
        });
    }
    if (call.has("collector")) return send_story(call, terminal);
    const auto story = explanation_for(call);
    if (!story) return tl::unexpected(story.error());
    terminal.text(exported_story(*story, terminal));
    return Exit::ok;
}

Result<Exit> run_cause_map(const Invocation& call, Terminal& terminal) {
    const std::string graph = call.text("graph");
    if (call.has("graph") && graph != "mermaid" && graph != "dot") {
        return failure(ErrorCode::invalid, "bad_option",
                       "--graph: must be mermaid or dot, not " + printable(graph),
                       "starling help map");
    }
    const auto since = duration_of(call, "since");
    if (!since) return tl::unexpected(since.error());
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto map = client->get("/v1/map" + query_of({{"window_ms", json_text(*since)}}));
    if (graph.empty()) return print(map, terminal, cause_map_text);
    return print(map, terminal, graph == "dot" ? cause_map_dot : cause_map_mermaid);
}

Result<Exit> run_begin_trace(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    return print(begin_process_trace(*client, call.text("as"), call.words[0]), terminal,
                 [](const Value& begun) { return text_at(begun, "traceparent"); });
}

Result<Exit> run_audit_verify(const Invocation& call, Terminal& terminal) {
    Invocation patient = call;
    if (!call.timeout_given) patient.timeout = std::chrono::minutes(10);
    const auto client = client_for(patient);
    if (!client) return tl::unexpected(client.error());
    const auto report = client->get("/v1/audit");
    auto printed = print(report, terminal, audit_text);
    if (!report) return printed;
    return flag_at(*report, "ok") ? Exit::ok : Exit::failed;
}

const std::vector<Command> cause_command_table{
    {.name = "why",
     .group = "look",
     .summary = "show the steps that led to a value, a task or an event",
     .usage = "THING",
     .options = {{"of-version", "VERSION", "explain an older write, from history --json"},
                 {"max", "N", "show at most N steps, up to 1000", "500"},
                 {"otlp", "", "print the steps as OpenTelemetry spans, in OTLP/JSON"},
                 {"collector", "URL", "with --otlp: send the spans to this OTLP/HTTP endpoint"}},
     .examples = {"starling why invoice/o-17", "starling why invoice/o-17 --json",
                  "starling why invoice/o-17 --otlp --collector http://localhost:4318"},
     .notes = "THING is a key, a decision, or the id of a task, event, message, reservation, "
              "question, trace or step. For a task, its key or a prefix of its id is enough. The "
              "story lists causes before their effects. > marks the "
              "step that was asked about, * a step that led to it, and ! a step that ran on stale "
              "state. The other steps belong to the same trace. If no step is known, the story is "
              "empty and the exit code is 0. The recorded steps of up to eight of its tasks follow "
              "the story.",
     .run = run_why},
    {.name = "map",
     .group = "look",
     .summary = "show which agents affect which, and which share keys",
     .options = {{"since", "TIME", "count the steps of the last TIME", "1h"},
                 {"graph", "FORM", "print a diagram: mermaid, or dot for Graphviz"}},
     .examples = {"starling map", "starling map --since 1d --graph mermaid",
                  "starling map --graph dot | dot -Tsvg > agents.svg"},
     .notes = "Each row counts the steps of one agent that a step of another caused, with the time "
              "between the two by the clocks of their nodes. The map also names the pairs of "
              "agents that write the same keys while the policy has no rule for those keys.",
     .run = run_cause_map},
    {.name = "trace",
     .group = "look",
     .summary = "begin a trace, and print its traceparent",
     .usage = "REASON",
     .options = {{"as", "AGENT", "the agent name to act as"}},
     .examples = {"starling trace 'customer o-17 complained' --as support"},
     .notes = "Export the output as TRACEPARENT, and later commands and agents record this step as "
              "their cause. If TRACEPARENT is already set, the step continues that trace.",
     .run = run_begin_trace},
    {.name = "audit verify",
     .group = "look",
     .summary = "verify the signatures and hash chains of stored writes",
     .examples = {"starling audit verify", "starling audit verify --node dev-2 --json"},
     .notes = "The node checks each writer's chain on its own disk, from the oldest batch of "
              "writes that it still stores to the newest, and names that oldest batch. The exit "
              "code is 1 if it finds a problem. The command waits for up to 10 minutes unless "
              "--timeout is given.",
     .run = run_audit_verify},
};

}  // namespace

std::span<const Command> cause_commands() {
    return cause_command_table;
}

}  // namespace starling::cli
