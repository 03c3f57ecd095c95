// The commands with which a program of `starling run --skill` records steps and waits.
#include "cli/commands.hpp"

#include "cli/client/asking.hpp"
#include "cli/client/values.hpp"
#include "cli/task_steps/step_client.hpp"
#include "cli/task_steps/step_command.hpp"
#include "features/questions/commands/asking.hpp"
#include "server/common/json.hpp"
#include "server/common/moments.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <utility>

namespace starling::cli {
namespace {

Result<Exit> task_save(const Invocation& call, Terminal& terminal) {
    auto client = StepClient::open(terminal);
    if (!client) return tl::unexpected(client.error());
    const auto value = value_of_word(call, call.words[0]);
    if (!value) return tl::unexpected(value.error());
    if (const auto saved = client->save(*value); !saved) return tl::unexpected(saved.error());
    terminal.result({{"saved", true}}, [] { return std::string(); });
    return Exit::ok;
}

Result<Exit> task_usage(const Invocation& call, Terminal& terminal) {
    auto log = RunLog::open();
    if (!log) return tl::unexpected(log.error());
    const char* step = std::getenv(step_key_variable);  // NOLINT(concurrency-mt-unsafe): one thread
    if (step == nullptr || *step == '\0') {
        return failure(ErrorCode::invalid, "usage_malformed",
                       "usage is reported outside a step, so every run would report it again",
                       "call this in the command of the starling task step that asks the model");
    }
    const auto took = duration_of(call, "took");
    if (!took) return tl::unexpected(took.error());
    const auto now = std::chrono::steady_clock::now().time_since_epoch();
    Value::Map report{{"model", call.words[0]},
                      {"id", fmt::format("{}-{}", ::getpid(), now.count())}};
    if (!took->is_null()) report["took_ms"] = *took;
    for (const std::string kind : {"input", "output", "cached"}) {
        if (!call.has(kind + "-tokens")) continue;
        const auto tokens = call.number(kind + "-tokens", 0, INT64_MAX);
        if (!tokens) return tl::unexpected(tokens.error());
        report[kind + "_tokens"] = number_value(*tokens);
    }
    return print(RunRequests(*log, terminal, [] {}).post("usage", std::move(report)), terminal,
                 [](const Value&) { return std::string(); });
}

Result<Exit> task_raise(const Invocation& call, Terminal& terminal) {
    return StepClient::open(terminal)
        .and_then(
            [&](StepClient client) { return client.raise(client.recorded_name(call.words[0])); })
        .map([](std::int64_t code) {
            return static_cast<Exit>(std::clamp<std::int64_t>(code, 1, 255));
        });
}

Result<Value> part_of_task(RunLog::Part part) {
    auto log = RunLog::open();
    if (!log) return tl::unexpected(log.error());
    if (part == RunLog::Part::saved) ChoiceLog(*log).note_saved_read();
    return log->read(part);
}

Result<Exit> task_saved(const Invocation& call, Terminal& terminal) {
    const auto saved = part_of_task(RunLog::Part::saved);
    if (!saved) return tl::unexpected(saved.error());
    const ValueForm form = value_form(call);
    if (saved->is_null() && call.format == Format::text && form != ValueForm::json) return Exit::ok;
    print_value({{"value", *saved}}, *saved, form, terminal);
    return Exit::ok;
}

Result<Exit> task_inputs(const Invocation& call, Terminal& terminal) {
    const auto part = part_of_task(RunLog::Part::inputs);
    if (!part) return tl::unexpected(part.error());
    const Value::Map inputs = map_of(*part);
    if (call.words.empty()) {
        print_value({{"value", inputs}}, inputs, value_form(call), terminal);
        return Exit::ok;
    }
    const auto found = inputs.find(call.words[0]);
    if (found == inputs.end()) {
        return failure(ErrorCode::not_found, "task_not_found",
                       printable(call.words[0]) + " is not a predecessor of this task that is done",
                       "starling task inputs lists them, under the names that --after used");
    }
    print_value({{"value", found->second}}, found->second, value_form(call), terminal);
    return Exit::ok;
}

Result<Exit> task_feedback(const Invocation& /*call*/, Terminal& terminal) {
    const auto part = part_of_task(RunLog::Part::feedback);
    if (!part) return tl::unexpected(part.error());
    const Value document = Value::Map{{"items", part->is_null() ? Value::List() : *part}};
    return print(document, terminal, [](const Value& feedback) {
        std::string text;
        for (const Value& reason : list_at(feedback, "items")) {
            const auto* line = reason.as<std::string>();
            text += (line == nullptr ? "" : printable(*line)) + '\n';
        }
        return text;
    });
}

Result<Value> wait_in_task(const Value::Map& fields, Terminal& terminal) {
    auto client = StepClient::open(terminal);
    if (!client) return tl::unexpected(client.error());
    return client->wait(fields);
}

Result<Exit> task_sleep(const Invocation& call, Terminal& terminal) {
    const auto duration = parse_duration(call.words[1]);
    if (!duration) {
        return failure(ErrorCode::invalid, "invalid",
                       fmt::format("{} is not a duration of up to a year, such as 30s, 5m or 7d",
                                   printable(call.words[1])),
                       "starling help task sleep");
    }
    const Value::Map wait{
        {"name", call.words[0]}, {"kind", "sleep"}, {"duration_ms", duration->count()}};
    return print(wait_in_task(wait, terminal), terminal,
                 [](const Value&) { return std::string(); });
}

Result<Exit> task_wait_event(const Invocation& call, Terminal& terminal) {
    const auto within = duration_of(call, "wait");
    if (!within) return tl::unexpected(within.error());
    if (call.has("subject") && call.text("subject").empty()) {
        return failure(ErrorCode::invalid, "bad_option",
                       "--subject: must not be empty; leave it out to accept any subject",
                       "starling help task wait-event");
    }
    Value::Map wait{{"name", call.words[0]},
                    {"kind", "event"},
                    {"types", Value::List(call.words.begin() + 1, call.words.end())},
                    {"subject", call.text("subject")}};
    if (!within->is_null()) wait["duration_ms"] = *within;
    if (call.has("since")) {
        const auto now = std::chrono::system_clock::now().time_since_epoch();
        const auto since = parse_moment(
            call.text("since"), static_cast<std::uint64_t>(now / std::chrono::milliseconds(1)));
        if (!since) {
            return failure(ErrorCode::invalid, "bad_option",
                           fmt::format("--since: must be a time such as {}", moment_forms),
                           "starling help task wait-event");
        }
        wait["since_ms"] = number_value(*since);
    }
    const auto step = wait_in_task(wait, terminal);
    if (!step) return tl::unexpected(step.error());
    if (at(*step, "details").is_null()) {
        return failure(ErrorCode::unknown, "timed_out",
                       fmt::format("the wait {} ended without an event", printable(call.words[0])),
                       "handle exit code 4 in the program, or pass a longer --wait");
    }
    print_value(map_of(*step), at(*step, "value"), value_form(call), terminal);
    return Exit::ok;
}

Result<Exit> task_ask_human(const Invocation& call, Terminal& terminal) {
    const auto question = question_body(call, call.words[1]);
    if (!question) return tl::unexpected(question.error());
    const auto step = wait_in_task(
        {{"name", call.words[0]}, {"kind", "human"}, {"question", *question}}, terminal);
    if (!step) return tl::unexpected(step.error());
    Value::Map ended = map_of(at(*step, "details"));
    ended["answer"] = at(*step, "value");
    return print_question_end(Value(std::move(ended)), terminal);
}

const std::vector<Command> step_table{
    {.name = "task step",
     .group = "work",
     .summary = "in a task: run a command once, and record its output",
     .usage = "NAME -- CMD ARGS...",
     .words_max = 1024,
     .options = {{.name = "attempts",
                  .value = "N",
                  .help = "try CMD up to N times; its last failure is then final",
                  .only_flag = true},
                 {.name = "backoff",
                  .value = "TIME..TIME",
                  .help = "sleep between tries, which doubles each time (default 1s..1m)",
                  .only_flag = true},
                 {.name = "run-limit",
                  .value = "TIME",
                  .help = "stop a try after TIME, with exit code 124",
                  .only_flag = true},
                 {.name = "repeatable",
                  .value = "",
                  .help = "CMD has no effect, so another agent may start the task afresh",
                  .only_flag = true},
                 {.name = "not-repeatable",
                  .value = "",
                  .help = "CMD has an effect, although the worker has --repeatable",
                  .only_flag = true}},
     .examples = {"starling task step quote -- ./quote.sh",
                  "starling task step pay --attempts 3 --run-limit 30s -- ./pay.sh"},
     .notes = "This is for a program of starling run --skill. Every run of a task starts the "
              "program from the top. If the step is already recorded, its output is printed and "
              "CMD does not run. Otherwise the output, at most 16 MiB, is printed unchanged once a "
              "quorum has stored it. If CMD fails, its exit code is passed on. If the script "
              "goes on, later runs get that code and the first 15 KiB of the output again. CMD "
              "runs again if the worker dies before the step is recorded, so CMD should give other "
              "systems $STARLING_STEP_KEY as an idempotency key. Exit code 5: this run has already "
              "used NAME.",
     .run = run_task_step},
    {.name = "task raise",
     .group = "work",
     .summary = "in a task: fail with the failure of an earlier step, so that it runs again",
     .usage = "NAME",
     .examples = {"starling task raise upload"},
     .notes = "A step's failure is final once a later step or wait has succeeded, such as an "
              "alert. This command makes it the last failure again, and exits with the step's "
              "exit code. If the script or the enclosing step then fails, its next try repeats "
              "the step NAME, but not the alert. Exit code 2: the step has not failed in this run.",
     .run = task_raise},
    {.name = "task usage",
     .group = "work",
     .summary = "in a step: add one request to a model to the task's cost",
     .usage = "MODEL",
     .options =
         {{.name = "input-tokens", .value = "N", .help = "input tokens", .only_flag = true},
          {.name = "output-tokens", .value = "N", .help = "output tokens", .only_flag = true},
          {.name = "cached-tokens",
           .value = "N",
           .help = "the part of the input that came from the provider's cache",
           .only_flag = true},
          {.name = "took",
           .value = "TIME",
           .help = "how long the request took",
           .only_flag = true}},
     .examples = {"starling task usage gpt-5 --input-tokens 812 --output-tokens 64"},
     .notes = "Call it in the command of the starling task step that makes the request, so that "
              "a later run does not report it again. The tokens count even if the step then fails. "
              "starling task show prints the totals.",
     .run = task_usage},
    {.name = "task save",
     .group = "work",
     .summary = "in a task: replace the checkpoint that later runs get",
     .usage = "VALUE",
     .options = options_and({}),
     .examples = {"starling task save '{\"page\":7}'", "starling task save - --bytes < state.bin"},
     .notes = "VALUE is parsed like that of starling set, and has at most 16 MiB. The command "
              "returns when a quorum has stored it. Read it with starling task saved.",
     .run = task_save},
    {.name = "task saved",
     .group = "work",
     .summary = "in a task: print the latest checkpoint",
     .options = options_and({}, shown_value_options),
     .examples = {"starling task saved", "starling task saved --raw > state.bin"},
     .notes = "It prints nothing if no run of the task has used starling task save.",
     .run = task_saved},
    {.name = "task inputs",
     .group = "work",
     .summary = "in a task: print the results of its predecessors",
     .usage = "[ID]",
     .options = options_and({}, shown_value_options),
     .examples = {"starling task inputs", "starling task inputs compile-a --raw > a.o"},
     .notes = "Without ID it prints a JSON object with the results of the predecessors that are "
              "done, under the names that starling task offer --after used.",
     .run = task_inputs},
    {.name = "task feedback",
     .group = "work",
     .summary = "in a task: print why its check rejected earlier results",
     .examples = {"starling task feedback"},
     .notes = "It prints one reason on each line, oldest first. Steps survive a rejection, so put "
              "the number of lines into the names of the steps that must run again.",
     .run = task_feedback},
    {.name = "task sleep",
     .group = "work",
     .summary = "in a task: sleep, even through restarts",
     .usage = "NAME DURATION",
     .examples = {"starling task sleep cooling-off 10m"},
     .notes = "The first run sets the wake time. While the program only waits, its slot can run "
              "other tasks. After the --suspend-after of starling run, the task is suspended: its "
              "program is stopped, and any worker starts it again when the wait has ended. The "
              "command does not return in a program that is stopped, so a shell's trap for SIGTERM "
              "does not run. A program is not suspended while a step runs, or while it holds a "
              "lease, act or claim through starling lease run, act or claim.",
     .run = task_sleep},
    {.name = "task wait-event",
     .group = "work",
     .summary = "in a task: wait for an event, and print its data",
     .usage = "NAME TYPE [TYPE...]",
     .words_max = 17,
     .options = options_and({{.name = "subject",
                              .value = "SUBJECT",
                              .help = "only events with this subject",
                              .only_flag = true},
                             {.name = "wait",
                              .value = "TIME",
                              .help = "give up after TIME (default never)",
                              .only_flag = true},
                             {.name = "since",
                              .value = "TIME",
                              .help = "ignore events from before this time; 5m means 5m ago",
                              .only_flag = true}},
                            shown_value_options),
     .examples = {"starling task wait-event payment order.paid --subject o-17 --wait 1d"},
     .notes = "It takes the oldest stored event that the task has not taken yet, even one from "
              "before the wait. Later runs get the same event. The task is suspended as in "
              "starling task sleep. Exit code 4: no event came within --wait.",
     .run = task_wait_event},
    {.name = "task ask-human",
     .group = "work",
     .summary = "in a task: ask a person once, and print the answer",
     .usage = "NAME QUESTION",
     .options = options_and({}, question_options),
     .examples = {"starling task ask-human approval 'ship o-17?' --options yes,no --default no"},
     .notes = "The question appears in starling inbox, and is withdrawn when the task ends. Later "
              "runs get the same answer. The task is suspended as in starling task sleep. Exit "
              "code 6: the question ended without an answer and without a default.",
     .run = task_ask_human},
};

}  // namespace

std::span<const Command> step_commands() {
    return step_table;
}

}  // namespace starling::cli
